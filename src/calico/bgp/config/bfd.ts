// Converts BFDConfigurations to per-interface timers.
import { parseDuration } from "../../../api/codec/time.ts";
import { matches } from "../../../api/rules/calico-selector.ts";
import { parseSelector } from "../../../api/rules/calico-selector-text.ts";
import { type BfdInterface, defaultTimers } from "../../bfd/interfaces.ts";
import type { BgpNode } from "./node.ts";
import type { ConfigWarnings } from "./problems.ts";
import type { BfdConfiguration } from "./resources.ts";

type Fields = NonNullable<NonNullable<BfdConfiguration["spec"]>["interfaces"]>[number];

/** In milliseconds. Packets carry intervals as 32-bit microseconds. */
const MAX_INTERVAL = (2 ** 32 - 1) / 1000;

function interfaceOf(fields: Fields): BfdInterface {
  const interval = (name: "minimumRecvInterval" | "minimumSendInterval" | "idleSendInterval") => {
    const text = fields[name];
    if (text === undefined) return defaultTimers[name];
    const ms = parseDuration(text) / 1e6;
    if (!Number.isInteger(ms) || ms < 1 || ms > MAX_INTERVAL)
      throw new RangeError(`${name} is ${text}: it must be from 1ms to 1h`);
    return ms;
  };
  return {
    pattern: fields.matchPattern ?? "*",
    timers: {
      minimumRecvInterval: interval("minimumRecvInterval"),
      minimumSendInterval: interval("minimumSendInterval"),
      idleSendInterval: interval("idleSendInterval"),
      multiplier: fields.multiplier ?? defaultTimers.multiplier,
    },
  };
}

/**
 * Returns the interfaces of all configurations that select the node, ordered by configuration name.
 */
export const bfdInterfaces = (
  configurations: readonly BfdConfiguration[],
  self: BgpNode,
  problems: ConfigWarnings,
): BfdInterface[] =>
  configurations
    .toSorted((a, b) => ((a.metadata?.name ?? "") < (b.metadata?.name ?? "") ? -1 : 1))
    .flatMap(({ metadata, spec }) =>
      problems.skipOnError(`BFDConfiguration ${metadata?.name}`, () =>
        matches(parseSelector(spec?.nodeSelector ?? ""), [self.labels])
          ? (spec?.interfaces ?? []).map(interfaceOf)
          : [],
      ),
    )
    .flat();
