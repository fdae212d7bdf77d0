/** Whether a TCP connection succeeds within `timeout` milliseconds. No data is sent. */
export function canConnect(
  { host, port }: { host: string; port: number },
  timeout = 2000,
): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  // The hostname of a URL has brackets around an IPv6 address.
  const socket = process
    .getBuiltinModule("node:net")
    .connect({ host: host.replace(/^\[|\]$/g, ""), port }, () => resolve(true));
  socket.on("error", () => resolve(false));
  const timer = setTimeout(resolve, timeout, false);
  return promise.finally(() => {
    clearTimeout(timer);
    socket.destroy();
  });
}
