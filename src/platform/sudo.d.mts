/** Returns the command that runs this one as root. It never asks for a password. */
export function withSudo(command: readonly string[], env: NodeJS.ProcessEnv): string[];
