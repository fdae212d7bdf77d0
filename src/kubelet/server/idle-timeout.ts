import { Duplex } from "node:stream";
import { type Clock, realClock } from "../../platform/time/clock.ts";

/**
 * Wraps a socket so that it is closed after `timeout` milliseconds without traffic in either
 * direction.
 */
export function withIdleTimeout(socket: Duplex, timeout: number, clock: Clock = realClock): Duplex {
  let lastActivity = clock.elapsed();
  const check = (): void => {
    const left = lastActivity + timeout - clock.elapsed();
    if (left > 0) timer = clock.after(left, check);
    else wrapper.destroy();
  };
  let timer = clock.after(timeout, check);
  const wrapper = new Duplex({
    read: () => void socket.resume(),
    write(chunk, _, done) {
      lastActivity = clock.elapsed();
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
    lastActivity = clock.elapsed();
    if (!wrapper.push(chunk)) socket.pause();
  });
  socket.on("end", () => wrapper.push(null));
  socket.on("close", () => wrapper.destroy());
  return wrapper;
}
