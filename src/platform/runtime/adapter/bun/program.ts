/** Whether a path is in the file system that a compiled executable embeds. */
export const isInExecutable = (path: string): boolean => path.startsWith("/$bunfs");

/** The script that this process was started with. */
export const mainFile = (): string => ("Bun" in globalThis ? Bun.main : process.argv[1]!);
