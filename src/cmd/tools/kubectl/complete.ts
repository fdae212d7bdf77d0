// Asks kubectl for shell completions, by Cobra's `__complete` protocol: a candidate on each line,
// then ":DIRECTIVE".
import { run } from "../../../platform/process.ts";
import type { Candidates } from "../../model/flags.ts";

/** Bits of Cobra's ShellCompDirective. */
const Directive = { error: 1, noFiles: 4, fileExtensions: 8, directories: 16 } as const;

/** Milliseconds for which a shell may hang on a cluster that does not respond. */
const TIMEOUT = 5000;

/** @param args kubectl's arguments, of which the last is being typed */
export async function kubectlCandidates(
  kubectl: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<Candidates> {
  const { stdout } = await run([kubectl, "__complete", ...args], {
    env: { ...env, KUBECTL_ACTIVE_HELP: "0" },
    timeout: TIMEOUT,
  });
  const lines = stdout.trimEnd().split("\n");
  const directive = Number(/^:(\d+)$/.exec(lines.pop()!)?.[1] ?? Directive.error);
  if (directive & Directive.error) return { list: [] };
  if (directive & Directive.directories) return { list: [], paths: "folders" };
  if (
    directive & Directive.fileExtensions ||
    (lines.length === 0 && !(directive & Directive.noFiles))
  )
    return { list: [], paths: "files" };
  // For "--namespace=def", Cobra returns only the value ("default"), so add the "--namespace="
  // prefix back.
  const flag = /^--[\w-]+=/.exec(args.at(-1) ?? "")?.[0] ?? "";
  return {
    list: lines
      .map((line) => line.split("\t"))
      .map(([text, help = ""]) => ({ text: flag + text, help })),
  };
}
