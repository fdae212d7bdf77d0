// `kubun console` as a process, for tests in Chromium.
export interface ConsoleCommand extends AsyncDisposable {
  /** The single-use sign-in link that the command printed. */
  signInUrl: string;
}

/** @param command a whole command line, such as `kubun console --name dev` */
export async function startConsoleCommand(command: readonly string[]): Promise<ConsoleCommand> {
  const child = Bun.spawn([...command, "--browser=false"], { stdout: "pipe", stderr: "inherit" });
  let printed = "";
  for await (const chunk of child.stdout.values({ preventCancel: true })) {
    printed += Buffer.from(chunk);
    const signInUrl = /(http:\S+#code=\S+)\n/.exec(printed)?.[1];
    if (signInUrl)
      return { signInUrl, [Symbol.asyncDispose]: async () => child[Symbol.asyncDispose]() };
  }
  throw new Error(`${command.join(" ")}: exit code ${await child.exited}\n${printed}`);
}
