/** Whether a connection succeeds within `timeout` milliseconds. No data is sent. */
export function canConnect(
  address: { host: string; port: number } | { unix: string },
  timeout = 2000,
): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  // The hostname of a URL has brackets around an IPv6 address.
  const options =
    "unix" in address
      ? { path: address.unix }
      : { host: address.host.replace(/^\[|\]$/g, ""), port: address.port };
  const socket = process.getBuiltinModule("node:net").connect(options, () => resolve(true));
  socket.on("error", () => resolve(false));
  const timer = setTimeout(resolve, timeout, false);
  return promise.finally(() => {
    clearTimeout(timer);
    socket.destroy();
  });
}
