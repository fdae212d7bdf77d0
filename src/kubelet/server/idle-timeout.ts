import { Duplex } from "node:stream";
import { type Clock, realClock } from "../../platform/time/clock.ts";

/** The same connection, which is closed after `timeout` milliseconds without a byte in either direction. */
export function withIdleTimeout(socket: Duplex, timeout: number, clock: Clock = realClock): Duplex {
  let active = clock.elapsed();
  const check = (): void => {
    const left = active + timeout - clock.elapsed();
    if (left > 0) timer = clock.after(left, check);
    else watched.destroy();
  };
  let timer = clock.after(timeout, check);
  const watched = new Duplex({
    read: () => void socket.resume(),
    write(chunk, _, done) {
      active = clock.elapsed();
      socket.write(chunk, done);
    },
    final: (done) => void socket.end(done),
    destroy(_, done) {
      timer.cancel();
      socket.destroy();
      done();
    },
  });
  socket.on("data", (chunk) => {
    active = clock.elapsed();
    if (!watched.push(chunk)) socket.pause();
  });
  socket.on("end", () => watched.push(null));
  socket.on("close", () => watched.destroy());
  return watched;
}
