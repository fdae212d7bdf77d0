/** One word of a POSIX shell script. */
export const shellQuote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
