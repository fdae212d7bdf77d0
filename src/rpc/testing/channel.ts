import type { ByteChannel, ChannelEvents } from "../model/bytes.ts";
import { splitAtOffsets } from "./cut.ts";

/**
 * Two channels connected in memory. run() delivers the pending bytes, split at the given points.
 */
export function channelPair() {
  class End implements ByteChannel {
    events: ChannelEvents | undefined;
    out: Uint8Array[] = [];
    paused = false;
    ended = false;
    other!: End;
    start(events: ChannelEvents) {
      this.events = events;
    }
    write(data: Uint8Array) {
      if (!this.ended) this.out.push(data);
      return !this.other.paused;
    }
    end() {
      this.ended = true;
    }
    destroy() {
      this.ended = true;
      this.out = [];
    }
    pause() {
      this.paused = true;
    }
    resume() {
      this.paused = false;
      this.other.events?.drain();
    }
  }
  const [a, b] = [new End(), new End()];
  a.other = b;
  b.other = a;
  const run = (cutPoints: readonly number[] = []) => {
    for (let moved = true; moved;) {
      moved = false;
      for (const end of [a, b]) {
        if (end.out.length === 0 || end.other.paused) continue;
        moved = true;
        const bytes = new Uint8Array(Buffer.concat(end.out.splice(0)));
        for (const piece of splitAtOffsets(bytes, cutPoints)) end.other.events?.data(piece);
      }
    }
    for (const end of [a, b]) if (end.ended) end.other.events?.closed(undefined);
  };
  return { a, b, run };
}
