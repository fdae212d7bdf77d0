// @integration
import { expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { scripts } from "./scripts.ts";

const path = `${join(import.meta.dirname, "../../../bin")}:${process.env.PATH}`;

/** Returns a shell's own completions for a line. */
const shells: Record<string, (line: string) => [program: string, script: string]> = {
  bash: (line) => [
    "bash",
    `${scripts.bash}compopt() { :; }\nCOMP_LINE='${line}' COMP_POINT=${line.length}\n_kubun\nprintf '%s\\n' "\${COMPREPLY[@]}"`,
  ],
  fish: (line) => ["fish", `${scripts.fish}complete -C '${line}' | string replace -r '\\t.*' ''`],
};

const rows: [line: string, includes: string[], excludes?: string[]][] = [
  ["kubun sta", ["status"], ["store", "up"]],
  ["kubun ", ["up", "etcd", "image"], ["store", "balancer", "forward-ports"]],
  ["kubun help ima", ["image"]],
  ["kubun store ", ["snapshot"]],
  ["kubun store snapshot ", ["save", "status", "restore"], ["snapshot"]],
  ["kubun up --no", ["--nodes"], ["--port", "--detached-child"]],
  ["kubun up --runtime ", ["auto", "containerd", "embedded"]],
  ["kubun logs -f kub", ["kubelet"], ["apiserver"]],
  ["kubun install kubelet --max-p", ["--max-pods"], ["--root"]],
];

for (const [shell, ask] of Object.entries(shells)) {
  test.skipIf(lacks(shell))(`${shell} completes commands, flags, values and names`, () => {
    for (const [line, includes, excludes = []] of rows) {
      const [program, script] = ask(line);
      const { stdout, stderr } = spawnSync(program, ["-c", script], {
        encoding: "utf8",
        env: { ...process.env, PATH: path },
      });
      const proposed = stdout.split("\n");
      expect({ line, stderr, proposed }).toEqual({
        line,
        stderr: "",
        proposed: expect.arrayContaining(includes),
      });
      for (const other of excludes)
        expect({ line, proposed }).toEqual({ line, proposed: expect.not.arrayContaining([other]) });
    }
  });
}

test("bash completes the value after a flag's =", () => {
  const [program, script] = shells.bash!("kubun up --runtime=em");
  expect(
    spawnSync(program, ["-c", script], { encoding: "utf8", env: { ...process.env, PATH: path } })
      .stdout,
  ).toBe("embedded\n");
});
