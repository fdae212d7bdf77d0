// Progress messages for slow commands.

/** Seconds before the first message, and between later ones. */
const INITIAL_DELAY_SECONDS = 2;
const INTERVAL_SECONDS = 10;

interface Screen {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

/** Prints the elapsed time periodically until `work` settles. Silent without a TTY. */
export async function withProgressMessages<T>(
  what: string,
  work: () => Promise<T>,
  screen: Screen = process.stderr,
  second = 1000,
): Promise<T> {
  if (!screen.isTTY) return work();
  let seconds = INITIAL_DELAY_SECONDS;
  const report = () => {
    screen.write(`… ${what}, ${seconds} s\n`);
    seconds += INTERVAL_SECONDS;
    timer = setTimeout(report, INTERVAL_SECONDS * second);
  };
  let timer = setTimeout(report, INITIAL_DELAY_SECONDS * second);
  try {
    return await work();
  } finally {
    clearTimeout(timer);
  }
}
