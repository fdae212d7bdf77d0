// Reports the backends that fail, and those that respond again, at a limited rate.
import type { BackendReport } from "../../api/rules/backend-events.ts";
import type { Origin } from "../../rpc/proxy/origin.ts";
import type { Backend, RuleSource } from "../model/table.ts";

/** Milliseconds between two reports of failures, for one route and address. */
const REPORT_INTERVAL = 60_000;
/** An error can quote the backend's response. */
const MAX_CAUSE_LENGTH = 200;

interface Failure {
  readonly reportedAt: number;
  hasRecovered: boolean;
}

type Reporter = (source: RuleSource, report: BackendReport) => void;

const routeKey = ({ kind, namespace, name }: RuleSource): string => `${kind}/${namespace}/${name}`;

export class BackendMonitor {
  /** By route. They are forgotten together with their endpoint. */
  readonly #failures = new WeakMap<Origin | Backend, Map<string, Failure>>();
  readonly #report: Reporter;
  readonly #now: () => number;

  /** @param now the time in milliseconds */
  constructor(report: Reporter, now: () => number = () => performance.now()) {
    this.#report = report;
    this.#now = now;
  }

  /** @param origin undefined if the backend has no endpoint */
  failed(source: RuleSource, backend: Backend, origin: Origin | undefined, error: Error): void {
    const byRoute = this.#failures.get(origin ?? backend) ?? new Map<string, Failure>();
    const last = byRoute.get(routeKey(source));
    if (last && this.#now() - last.reportedAt < REPORT_INTERVAL) return;
    byRoute.set(routeKey(source), { reportedAt: this.#now(), hasRecovered: false });
    this.#failures.set(origin ?? backend, byRoute);
    const address = origin?.address;
    const cause = error.message.replace(`dial tcp ${address}: `, "").slice(0, MAX_CAUSE_LENGTH);
    this.#report(source, { service: backend.service, address, cause });
  }

  responded(source: RuleSource, { service }: Backend, origin: Origin): void {
    const last = this.#failures.get(origin)?.get(routeKey(source));
    if (!last || last.hasRecovered) return;
    last.hasRecovered = true;
    this.#report(source, { service, address: origin.address });
  }
}
