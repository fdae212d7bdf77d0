// `cache` (github.com/coredns/coredns/plugin/cache).
import type { CacheConfig, CacheLimits } from "../model/config.ts";
import type { Directive } from "./parser.ts";
import { checkArgCount, directiveError, durationOf, eachOption, numberOf, zoneOf, zonesOr } from "./values.ts";

const DAY = 86_400;
const disabled: CacheLimits = { ttl: 0, min: 0, capacity: 0, except: [""] };
/** The configuration without a `cache` directive. */
export const withoutCache: CacheConfig = { success: disabled, denial: disabled, failure: 0 };

function parseLimits(option: Directive, before: CacheLimits): CacheLimits {
  checkArgCount(option, option, 1, 3);
  const [capacity, ttl, min] = option.args;
  return {
    ...before,
    capacity: numberOf(capacity, option, [1, 10_000_000]),
    ...(ttl === undefined ? {} : { ttl: numberOf(ttl, option, [1, DAY]) }),
    ...(min === undefined ? {} : { min: numberOf(min, option, [0, DAY]) }),
  };
}

/** serve_stale [DURATION] [immediate|verify [TIMEOUT]] */
function stale(option: Directive): CacheConfig["stale"] {
  checkArgCount(option, option, 0, 3);
  const [duration, mode = "immediate", timeout] = option.args;
  if (mode !== "immediate" && mode !== "verify") throw directiveError(option, `${JSON.stringify(mode)} is neither immediate nor verify`);
  if (mode === "immediate" && timeout !== undefined) throw directiveError(option, "immediate takes no timeout");
  const wait = timeout === undefined ? 0 : durationOf(timeout, option);
  return {
    for: duration === undefined ? 3_600_000 : durationOf(duration, option),
    clientTimeout: mode === "immediate" ? 0 : wait || Number.POSITIVE_INFINITY,
    answerTtl: 0,
  };
}

function prefetch(option: Directive): CacheConfig["prefetch"] {
  checkArgCount(option, option, 1, 3);
  const [amount, within, left = "10%"] = option.args;
  if (!left.endsWith("%")) throw directiveError(option, `${JSON.stringify(left)} is not a percentage such as 10%`);
  return {
    amount: numberOf(amount, option, [0, 1_000_000]),
    within: within === undefined ? 60_000 : durationOf(within, option),
    left: numberOf(left.slice(0, -1), option, [10, 90]) / 100,
  };
}

/** @param zones The zones of the server block. */
export function cache(directive: Directive, zones: readonly string[]): CacheConfig {
  const [first] = directive.args;
  const maxTtl = /^\d+$/.test(first ?? "") ? numberOf(first, directive, [1, DAY]) : undefined;
  const cachedZones = zonesOr(directive.args.slice(maxTtl === undefined ? 0 : 1), zones, directive);
  if (cachedZones !== zones && cachedZones.join() !== zones.join())
    throw directiveError(directive, "zone arguments are not supported: put the directive in a server block for those zones");
  let config: CacheConfig = {
    success: { ttl: maxTtl ?? 3600, min: 5, capacity: 9984, except: [] },
    denial: { ttl: maxTtl ?? 1800, min: 5, capacity: 9984, except: [] },
    failure: 5,
  };
  eachOption(directive, {
    success: (option) => {
      config = { ...config, success: parseLimits(option, config.success) };
    },
    denial: (option) => {
      config = { ...config, denial: parseLimits(option, config.denial) };
    },
    serve_stale: (option) => {
      config = { ...config, stale: stale(option) };
    },
    prefetch: (option) => {
      config = { ...config, prefetch: prefetch(option) };
    },
    servfail: (option) => {
      const failure = durationOf(option.args[0], option) / 1000;
      if (failure > 300) throw directiveError(option, "failures may be cached for at most 5 minutes (RFC 2308)");
      config = { ...config, failure };
    },
    disable: (option) => {
      const [which, ...names] = option.args;
      if (which !== "success" && which !== "denial") throw directiveError(option, "takes success or denial first");
      const except = names.length === 0 ? [""] : names.map((name) => zoneOf(name, option));
      config = { ...config, [which]: { ...config[which], except } };
    },
  });
  return config;
}
