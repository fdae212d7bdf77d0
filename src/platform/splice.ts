// Joins two connections.
import type { Socket } from "node:net";

/** Copies in both directions, each until it ends. An error on one socket closes the other. */
export function splice(a: Socket, b: Socket): void {
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    from.on("error", () => to.destroy());
    // Flush pending writes first.
    from.once("close", () => to.destroySoon());
    from.pipe(to);
  }
}
