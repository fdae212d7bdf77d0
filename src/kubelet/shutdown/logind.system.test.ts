import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { TestLogind } from "../testing/logind.ts";
import { Logind } from "./logind.ts";

test.skipIf(lacks("dbus-daemon"))(
  "a shutdown waits for the inhibitor lock, which is retaken if the shutdown is canceled",
  async () => {
    await using service = await TestLogind.start();
    const stop = new AbortController();
    const config = mkdtempSync(join(tmpdir(), "kubun-logind-"));
    try {
      using logind = await Logind.connect(service.socket, config);
      service.maxDelayAfterReload = 40;
      await logind.inhibit(30_000);
      expect(readFileSync(join(config, "99-kubelet.conf"), "utf8")).toEndWith(
        "[Login]\nInhibitDelayMaxSec=30\n",
      );
      expect(service.inhibitors).toBe(1);
      service.emitPrepareForShutdown(true);
      const shutdowns = logind.shutdowns(stop.signal);
      expect((await shutdowns.next()).value).toBe(true);
      logind.release();
      expect(service.inhibitors).toBe(0);
      service.emitPrepareForShutdown(false);
      expect((await shutdowns.next()).value).toBe(false);
      await logind.lock();
      expect(service.inhibitors).toBe(1);
      service.maxDelayAfterReload = 50;
      await expect(logind.inhibit(60_000)).rejects.toThrow(
        "logind delays shutdown by at most 50s, not the required 60s",
      );
    } finally {
      stop.abort();
      rmSync(config, { recursive: true });
    }
  },
);

test.skipIf(lacks("dbus-daemon"))(
  "a lost D-Bus connection throws, so that the caller can reconnect",
  async () => {
    const service = await TestLogind.start();
    using logind = await Logind.connect(service.socket);
    await service[Symbol.asyncDispose]();
    await expect(logind.shutdowns(new AbortController().signal).next()).rejects.toThrow(
      "message bus",
    );
    await expect(Logind.connect(service.socket)).rejects.toThrow(`connect ${service.socket}`);
  },
);
