// Follows docs/components.md, with the functions of tour.sh.
import { type Block, blocksOf } from "../../../scripts/docs/doc-blocks.ts";
import { followAlone } from "./manual.ts";

const IN_TERMINAL = /^(.*?(\S+)) +# in its own terminal$/gm;

export const tour: readonly Block[] = blocksOf("docs/components.md");

/** The page's commands that start a component, in its order. */
export const componentCommands: readonly string[] = tour
  .flatMap(({ text }) => Array.from(text.matchAll(IN_TERMINAL), (match) => match[1]!))
  .filter((command) => !command.startsWith("kubectl"));

let steps = 0;

/** Commands that the page does not show. */
export const step = (text: string): Block => ({ page: "step", line: ++steps, text });

/** Runs the blocks and then the page's clean-up, which must leave the machine as it was. */
export async function followTour(blocks: readonly Block[]): Promise<void> {
  const all = [
    step(". test/e2e/support/tour.sh; add_neighbor; machine_state >/tmp/before"),
    ...blocks,
    step("ID=$(ls /run/kubun | grep -xE '[0-9a-f]{8}' || echo no-node)"),
    tour.at(-1)!,
    // The launchers exit a moment after their components.
    step(`for _ in $(seq 50); do machine_state | cmp -s /tmp/before && break; sleep 0.1; done
      machine_state | diff /tmp/before -
      [ -z "$(find /sys/fs/cgroup -maxdepth 2 -name "*$ID*" 2>/dev/null)" ]`),
  ];
  await followAlone(
    all.map((block) => ({
      ...block,
      test: "alone",
      text: block.text.replace(IN_TERMINAL, "terminal $1; started $2"),
    })),
  );
}

export const ANSWERS_BY_NAME = `kubectl exec deployment/hello -- bun -p 'await (await fetch("http://hello")).text()' | grep Hello`;
