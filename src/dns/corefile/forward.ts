// `forward` (github.com/coredns/coredns/plugin/forward).
import type { ForwardConfig } from "../model/config.ts";
import { parseUpstream, type UpstreamTls } from "../model/upstream.ts";
import type { Directive } from "./parser.ts";
import {
  checkArgCount,
  directiveError,
  parseIntegerArg,
  parseOptions,
  parseZones,
} from "./values.ts";

const policies = ["random", "round_robin", "sequential"] as const;
const DEFAULT_MAX_CONCURRENT = 100_000;

export interface ForwardContext {
  /** Throws an Error with a user-facing message. */
  readFile(path: string): string;
  /** Throws if the Corefile cannot refer to this path. */
  validatePath(path: string): void;
  /** Warns that an option has no effect. */
  warn(at: Directive, message: string): void;
}

/** Parses `tls [CERT KEY] [CA]`, whose arguments are file paths. */
function tlsOf({ args }: Directive, at: Directive, { readFile }: ForwardContext): UpstreamTls {
  const text = (path: string | undefined) => {
    try {
      return path === undefined ? undefined : readFile(path);
    } catch (error) {
      throw directiveError(at, (error as Error).message);
    }
  };
  const [first, second, third] = args;
  const [cert, key, ca] =
    args.length === 1 ? [undefined, undefined, first] : [first, second, third];
  return { ...(cert ? { cert: text(cert), key: text(key) } : {}), ...(ca ? { ca: text(ca) } : {}) };
}

export function parseForward(directive: Directive, context: ForwardContext): ForwardConfig {
  const [zone, ...to] = directive.args;
  if (zone === undefined || to.length === 0)
    throw directiveError(directive, "takes a zone and its upstream servers");
  let except: string[] = [];
  let policy: ForwardConfig["policy"] = "random";
  let maxConcurrent = DEFAULT_MAX_CONCURRENT;
  let tcp = false;
  let tls: UpstreamTls = {};
  const ignoreHealthOption = (option: Directive) =>
    context.warn(option, "upstream health checks are not configurable");
  parseOptions(directive, {
    except: (option) => {
      checkArgCount(option, option, 1, Number.POSITIVE_INFINITY);
      except = [...except, ...parseZones(option.args, option)];
    },
    policy: (option) => {
      const found = policies.find((p) => p === option.args[0]);
      if (!found) throw directiveError(option, `takes ${policies.join(", ")}`);
      policy = found;
    },
    max_concurrent: (option) => {
      maxConcurrent =
        parseIntegerArg(option.args[0], option, [0, 1_000_000]) || DEFAULT_MAX_CONCURRENT;
    },
    force_tcp: (option) => {
      checkArgCount(option, option, 0);
      tcp = true;
    },
    prefer_udp: (option) => checkArgCount(option, option, 0),
    tls: (option) => {
      checkArgCount(option, option, 0, 3);
      tls = { ...tls, ...tlsOf(option, option, context) };
    },
    tls_servername: (option) => {
      checkArgCount(option, option, 1);
      tls = { ...tls, name: option.args[0]! };
    },
    health_check: ignoreHealthOption,
    max_fails: ignoreHealthOption,
    expire: (option) =>
      context.warn(option, "the idle timeout of upstream connections is not configurable"),
  });
  const parseTarget = (text: string): ForwardConfig["to"][number] => {
    try {
      if (text.startsWith("/")) {
        context.validatePath(text);
        return { file: text, ...(tcp ? { tcp } : {}) };
      }
      const found = parseUpstream(text);
      return found.tls
        ? { ...found, tls: { ...tls, ...found.tls } }
        : { ...found, ...(tcp ? { tcp } : {}) };
    } catch (error) {
      throw directiveError(directive, (error as Error).message);
    }
  };
  return {
    zones: parseZones([zone], directive),
    except,
    to: to.map(parseTarget),
    policy,
    maxConcurrent,
  };
}
