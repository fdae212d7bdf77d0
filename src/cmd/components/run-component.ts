// Runs a single component as a command, until a signal arrives.

import { type HealthOptions, serveHealth } from "../../components/serving/health-server.ts";
import type { FlagAddress } from "../../components/serving/listen-error.ts";
import type { Component } from "../../platform/component.ts";
import { sdNotify } from "../../platform/linux/systemd.ts";
import { restoreJitAfter } from "../../platform/runtime/jit.ts";

/** Resolves at SIGINT or SIGTERM. */
export function waitForShutdownSignal(): Promise<void> {
  return new Promise((resolve) => {
    const done = () => resolve();
    process.once("SIGINT", done);
    process.once("SIGTERM", done);
  });
}

/** What this process runs, for the `status` of a local cluster. */
export const runningComponents: Component[] = [];

const started = Promise.withResolvers<void>();

/** Resolves when this process's component serves. */
export const componentStarted: Promise<void> = started.promise;

function onStarted(): void {
  started.resolve();
  sdNotify("READY=1");
  // Clients such as a test suite send their requests as soon as the component is ready.
  restoreJitAfter(0);
}

/** Runs the component until a signal ends it, or until `stopWhen` settles. */
export async function runComponent(
  component: Component,
  stopWhen: Promise<unknown> = new Promise(() => {}),
): Promise<number> {
  const signal = waitForShutdownSignal();
  runningComponents.push(component);
  try {
    await Promise.race([component.start().then(onStarted), signal, stopWhen]);
    await Promise.race([signal, stopWhen]);
  } finally {
    await component.stop();
  }
  return 0;
}

export function metricsAddress(o: { "metrics-host": string; "metrics-port": number }): FlagAddress {
  return { flag: "metrics-port", host: o["metrics-host"], port: o["metrics-port"] };
}

/** Like `runComponent`, and serves the component's health on these ports meanwhile. */
export async function runWithHealth(
  component: Component,
  ...ports: (Omit<HealthOptions, "notReady"> & Partial<HealthOptions>)[]
): Promise<number> {
  await using servers = new AsyncDisposableStack();
  const notReady = (): string | undefined => component.notReady();
  for (const port of ports) servers.adopt(serveHealth({ notReady, ...port }), (it) => it.stop());
  return await runComponent(component);
}
