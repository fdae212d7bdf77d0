// Reports the objects that an operator cannot convert.
import type { KubeObject } from "../../api/object.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import type { Client } from "../client.ts";
import { EventRecorder, referenceTo } from "../events.ts";

const MAX_EVENT_LENGTH = 1024;

export class ConversionFailures {
  readonly #events: EventRecorder;
  readonly #log: FailureLog;

  constructor({ name, transport, environment: { clock } }: Client) {
    this.#events = new EventRecorder(transport, { component: name, clock });
    const recovery = "Conversions no longer fail";
    this.#log = new FailureLog({ log: logger(name), clock, severity: "error", recovery });
  }

  report(object: KubeObject, error: Error): void {
    this.#log.failed("Conversion failed", error);
    const message = error.message.slice(0, MAX_EVENT_LENGTH);
    // Without a uid, the object is not stored, and its client gets the error.
    if (object.metadata.uid)
      this.#events.event(referenceTo(object), "Warning", "ConversionFailed", message);
  }

  stop(): Promise<void> {
    return this.#events.stop();
  }
}
