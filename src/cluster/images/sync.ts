// Copies the imported images to each node that becomes Ready, because the node may be new or may
// have been down during an import.

import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { Informer } from "../../client/informer.ts";
import { nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { mustRun } from "../../platform/process.ts";
import { selfCommand } from "../../platform/program.ts";
import { Backoff } from "../../platform/time/backoff.ts";
import { envWithinLock } from "../model/held-locks.ts";
import { REAL_NODES_SELECTOR } from "./real-nodes.ts";

/** The backoff between attempts, in milliseconds. */
const retryBackoff = { initial: 2000, max: 300_000 };

const log = logger("image-sync");

export class ImageSync implements Component {
  readonly name = "image-sync";
  readonly #failureLog = new FailureLog({ log, recovery: "All nodes have the imported images" });
  readonly #nodes: Informer<core.Node>;
  readonly #dataDir: string;
  readonly #firstNode: string;
  #running: Promise<void> | undefined;
  #needsSync = false;
  readonly #stop = new AbortController();
  #retry: ReturnType<typeof setTimeout> | undefined;
  readonly #backoff = new Backoff(retryBackoff);

  constructor(api: ApiTransport, dataDir: string, firstNode: string) {
    this.#nodes = new Informer<core.Node>(api, nodes, { labelSelector: REAL_NODES_SELECTOR, log });
    this.#dataDir = dataDir;
    this.#firstNode = firstNode;
  }

  /**
   * Starts watching nodes. If nodes were added to an existing cluster since this process started,
   * also waits for the first sync.
   * @param mayHaveImages false if the first node is new, so that the present nodes lack nothing
   */
  async start(mayHaveImages = true): Promise<void> {
    const onNodeChange = (node: core.Node, wasReady: boolean) => {
      if (node.metadata.name !== this.#firstNode && isReady(node) && !wasReady) this.#requestSync();
    };
    this.#nodes.on({
      add: (node, isInitial) => {
        if (mayHaveImages || !isInitial) onNodeChange(node, false);
      },
      update: (before, node) => onNodeChange(node, isReady(before)),
    });
    this.#nodes.start();
    await this.#nodes.synced;
    // creationTimestamp is truncated to whole seconds.
    const isNew = ({ metadata }: core.Node) =>
      Date.parse(metadata.creationTimestamp!) + 1000 > performance.timeOrigin;
    const all = this.#nodes.lister.list();
    if (all.some(isNew) && !all.every(isNew)) await this.#running;
  }

  notReady(): undefined {
    return undefined;
  }

  #requestSync(): void {
    this.#needsSync = true;
    this.#running ??= this.#work().finally(() => {
      this.#running = undefined;
    });
  }

  async #work(): Promise<void> {
    // Yield once, so that one sync covers all nodes of the informer's initial list.
    await Promise.resolve();
    const { signal } = this.#stop;
    while (this.#needsSync && !signal.aborted) {
      this.#needsSync = false;
      clearTimeout(this.#retry);
      try {
        // This runs in a separate process, because it packs and reads whole images.
        const stdout = await mustRun(selfCommand("image", "sync", `--data-dir=${this.#dataDir}`), {
          signal,
          env: envWithinLock(this.#dataDir),
        });
        for (const line of stdout.split("\n").filter(Boolean))
          log.info("Copied an image", { copy: line });
        this.#backoff.reset();
        this.#failureLog.succeeded();
      } catch (error) {
        if (signal.aborted) return;
        this.#failureLog.failed("Failed to copy imported images to a node; will retry", error);
        this.#retry = setTimeout(() => this.#requestSync(), this.#backoff.next());
      }
    }
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    clearTimeout(this.#retry);
    await this.#nodes.stop();
  }
}
