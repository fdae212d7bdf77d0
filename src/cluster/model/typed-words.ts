// The command that the user typed, for messages that ask to repeat it. It differs from
// `process.argv` behind a link such as `kubelet`, and in a process that another command runs as one
// of its steps.

const VARIABLE = "KUBUN_TYPED_WORDS";

let typed: readonly string[] = process.argv.slice(2);
let commandName = "";

export const originalArgs = (): readonly string[] => typed;

/**
 * How many of the words are the command's name. A flag that is inserted after them is never passed
 * on to another program.
 */
export const commandNameWordCount = (): number => commandName.split(" ").length;

/** @param own this process's command-line arguments, which begin with the command `name` */
export function recordOriginalArgs(own: readonly string[], name: string): void {
  commandName = name;
  const inherited = process.env[VARIABLE];
  delete process.env[VARIABLE];
  typed = inherited ? (JSON.parse(inherited) as string[]) : own;
}

/**
 * Returns the environment for a kubun subprocess, so that its messages show the user's original
 * command line, `words`.
 */
export const envWithOriginalArgs = (words: readonly string[]): NodeJS.ProcessEnv => ({
  ...process.env,
  [VARIABLE]: JSON.stringify(words),
});
