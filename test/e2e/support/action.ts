// Runs the GitHub Action on a test host as the runner does: as a user with sudo, with inputs in the
// environment and results in files.
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { shellQuote } from "../../../src/platform/shell-word.ts";
import type { TestHost } from "./hosts.ts";
import { runAsUser } from "./sudo-user.ts";
import { root } from "./tools.ts";

interface ActionFile {
  inputs: Record<string, { default?: string }>;
  runs: { main: string; post: string };
}

export interface Job {
  /** What the action printed. */
  log: string;
  /** Runs a later step, in which the action's outputs are variables too. */
  step(script: string): Promise<string>;
  /** Runs the action's cleanup. */
  end(): Promise<string>;
}

export interface JobOptions {
  /** The action's file, from the repository's root. */
  file?: string;
  inputs?: Record<string, string>;
  env: Record<string, string>;
}

/**
 * Copies the action for the user of sudo-user.ts. Without kubun's sources, it can only use a
 * release.
 */
export async function downloadAction(host: TestHost): Promise<void> {
  await host.sh(
    `mkdir /var/lib/jo/action; tar -C ${shellQuote(root)} -c package.json kind release src/platform/sudo.mjs | tar -C /var/lib/jo/action -x`,
  );
}

export async function startJob(
  host: TestHost,
  { file = "action.yml", inputs = {}, env }: JobOptions,
): Promise<Job> {
  const action = Bun.YAML.parse(readFileSync(join(root, file), "utf8")) as ActionFile;
  const temp = (await runAsUser(host, "mktemp -d -p ~")).trim();
  const variables = [
    ...Object.entries({ ...env, RUNNER_TEMP: temp }),
    ...["PATH", "ENV", "OUTPUT", "STATE"].map((name) => [`GITHUB_${name}`, join(temp, name)]),
    ...Object.entries(action.inputs).map(([name, input]) => [
      `INPUT_${name.toUpperCase()}`,
      inputs[name] ?? input.default ?? "",
    ]),
  ];
  const runScript = (script: string, before = ""): Promise<string> => {
    const assignments = variables.map(([name, value]) => shellQuote(`${name}=${value}`));
    return runAsUser(
      host,
      `env ${before} ${assignments.join(" ")} node ${join("action", dirname(file), script)}`,
    );
  };
  return {
    log: await runScript(action.runs.main),
    step: (script) =>
      runAsUser(
        host,
        `set -a; PATH=$(cat ${temp}/PATH):$PATH; eval "$(cat ${temp}/ENV ${temp}/OUTPUT | grep -v ^data-dir)"; ${script}`,
      ),
    end: () => runScript(action.runs.post, `"STATE_$(tail -n 1 ${temp}/STATE)"`),
  };
}
