import { expect, test } from "bun:test";
import { Dispatcher, type ShutdownHooks } from "./dispatcher.ts";

test.each([
  [0, 3],
  [1000, 1],
])(
  "with --shutdown-watch-termination-grace-period=%dms, %d of 3 watches end at once",
  async (period, atOnce) => {
    let ended = 0;
    const dispatcher = new Dispatcher({
      handler: async () => new Response(),
      requestTimeout: 60_000,
      createGrpcHandler({ onShutdown }: ShutdownHooks) {
        for (let i = 0; i < 3; i++) onShutdown(() => void ended++);
        return { request: () => ({}) } as never;
      },
    });
    dispatcher.request({} as never, [":path", "/kubun.a/b"], true, {} as never);
    const drained = dispatcher.drain(1, period);
    expect(ended).toBe(atOnce);
    await drained;
    expect(ended).toBe(3);
  },
);
