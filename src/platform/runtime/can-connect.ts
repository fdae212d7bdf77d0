/** Whether a TCP connection is accepted within so many milliseconds. Sends nothing on it. */
export function canConnect({ host, port }: { host: string; port: number }, timeout = 2000): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = process.getBuiltinModule("node:net").connect({ host, port }, () => resolve(true));
  socket.on("error", () => resolve(false));
  const timer = setTimeout(resolve, timeout, false);
  return promise.finally(() => {
    clearTimeout(timer);
    socket.destroy();
  });
}
