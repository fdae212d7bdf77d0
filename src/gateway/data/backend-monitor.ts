// Reports the backends that fail, and those that respond again, at a limited rate.
import type { BackendReport } from "../../api/rules/backend-events.ts";
import { LruCache } from "../../platform/model/lru-cache.ts";
import type { Origin } from "../../rpc/proxy/origin.ts";
import type { Backend, RuleSource } from "../model/table.ts";

/** Milliseconds between two reports of a lasting failure, for one route and address. */
const REPORT_INTERVAL = 60_000;
/** A backend that fails more often in that time counts as failing until the time is over. */
const MAX_RECOVERIES = 2;
const MAX_BACKENDS = 4096;
/** An error can quote the backend's response. */
const MAX_CAUSE_LENGTH = 200;

interface Failure {
  readonly reportedAt: number;
  recoveries: number;
  hasRecovered: boolean;
}

type Reporter = (source: RuleSource, report: BackendReport) => void;

const keyOf = ({ kind, namespace, name }: RuleSource, service: string, address = ""): string =>
  `${kind}/${namespace}/${name} ${service} ${address}`;

export class BackendMonitor {
  readonly #failures = new LruCache<Failure>(MAX_BACKENDS);
  readonly #report: Reporter;
  readonly #now: () => number;

  /** @param now the time in milliseconds */
  constructor(report: Reporter, now: () => number = () => performance.now()) {
    this.#report = report;
    this.#now = now;
  }

  /** @param origin undefined if the backend has no endpoint */
  failed(source: RuleSource, backend: Backend, origin: Origin | undefined, error: Error): void {
    const key = keyOf(source, backend.service, origin?.address);
    const last = this.#failures.get(key);
    if (!last || !this.#isRecent(last))
      this.#failures.set(key, { reportedAt: this.#now(), recoveries: 0, hasRecovered: false });
    else if (last.hasRecovered) last.hasRecovered = false;
    else return;
    const address = origin?.address;
    const cause = error.message
      .replace(`dial tcp ${address}: `, "")
      .replace(" (CONNECT_ERROR)", "")
      .slice(0, MAX_CAUSE_LENGTH);
    const overTls = origin?.scheme === "https" ? " (with TLS)" : "";
    this.#report(source, { service: backend.service, address, cause: cause + overTls });
  }

  responded(source: RuleSource, { service }: Backend, origin: Origin): void {
    if (this.#failures.size === 0) return;
    // A response also ends the failure of a Service that had no endpoints.
    const ended = [origin.address, ""].filter((address) =>
      this.#recover(keyOf(source, service, address)),
    );
    if (ended.length > 0) this.#report(source, { service, address: origin.address });
  }

  /** Returns whether that is news. */
  #recover(key: string): boolean {
    const last = this.#failures.get(key);
    if (!last) return false;
    if (!this.#isRecent(last)) this.#failures.delete(key);
    else if (last.recoveries >= MAX_RECOVERIES) return false;
    if (last.hasRecovered) return false;
    last.hasRecovered = true;
    last.recoveries++;
    return true;
  }

  #isRecent({ reportedAt }: Failure): boolean {
    return this.#now() - reportedAt < REPORT_INTERVAL;
  }
}
