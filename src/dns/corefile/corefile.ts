// A Corefile as the configuration of the name server. What can't be done here is
// refused with its line, so that no answer differs without a word.
import {
  type AnswerClass,
  ConfigError,
  type HostsConfig,
  type KubernetesConfig,
  type LogConfig,
  type ServerConfig,
} from "../model/config.ts";
import { type Block, blocksOf, type Directive, type Sources } from "./blocks.ts";
import { cache, withoutCache } from "./cache.ts";
import { type ForwardContext, forward } from "./forward.ts";
import { rewriteRule } from "./rewrite.ts";
import { count, eachOption, failed, numberOf, zoneOf, zonesOr } from "./values.ts";

export interface CorefileContext extends Sources, Pick<ForwardContext, "read" | "check"> {
  /** The cluster's domain: "cluster.local". */
  domain: string;
}

export interface Corefile {
  servers: ServerConfig[];
  /** What has no effect here, a line each. */
  notes: string[];
}

type Draft = { -readonly [K in keyof ServerConfig]: ServerConfig[K] } & { rewrites: ServerConfig["rewrites"][number][] };

/** "example.org:53", ".:53", "10.0.0.0/8". The port is not for the file to say. */
function serverZone(key: string, at: Directive): string {
  const [, scheme = "dns", zone = "", port = "53"] = /^(?:([a-z0-9]+):\/\/)?(.*?)(?::(\d+))?$/.exec(key) ?? [];
  if (scheme !== "dns") throw failed(at, `${scheme}:// is not served, only DNS over UDP and TCP`);
  if (port !== "53") throw failed(at, `the port is set by --listen: remove :${port}`);
  return zoneOf(zone, at);
}

const classes: readonly AnswerClass[] = ["all", "success", "denial", "error"];

function log(directive: Directive): LogConfig {
  if (directive.args.some((a) => a.includes("{"))) throw failed(directive, "custom log formats are not supported");
  let found: AnswerClass[] = [];
  eachOption(directive, {
    class: (option) => {
      for (const name of option.args) {
        const known = classes.find((c) => c === name);
        if (!known) throw failed(option, `${JSON.stringify(name)} is not one of ${classes.join(", ")}`);
        found = [...found, known];
      }
    },
  });
  return { zones: zonesOr(directive.args, [""], directive), classes: found.length > 0 ? found : ["all"] };
}

function kubernetes(
  directive: Directive,
  zones: readonly string[],
  { domain }: CorefileContext,
  notes: (at: Directive) => void,
): KubernetesConfig {
  const own = zonesOr(directive.args, zones, directive);
  const isReverse = (zone: string) => zone.endsWith(".arpa");
  const other = own.find((zone) => !isReverse(zone) && zone !== domain && zone !== "");
  if (other !== undefined)
    throw failed(directive, `the cluster's domain is ${domain}, not ${other}: rewrite name suffix .${other} .${domain} answers for both`);
  let config: KubernetesConfig = { reverse: own.some((zone) => isReverse(zone) || zone === ""), pods: "disabled", ttl: 5, fallthrough: [] };
  eachOption(directive, {
    pods: (option) => {
      const mode = (["disabled", "insecure", "verified"] as const).find((m) => m === option.args[0]);
      if (!mode) throw failed(option, "takes disabled, insecure or verified");
      config = { ...config, pods: mode };
    },
    ttl: (option) => {
      config = { ...config, ttl: numberOf(option.args[0], option, [0, 3600]) };
    },
    fallthrough: (option) => {
      config = { ...config, fallthrough: zonesOr(option.args, [""], option) };
    },
    // Without an effect since CoreDNS 1.7.
    upstream: notes,
    resyncperiod: notes,
  });
  return config;
}

function hosts(directive: Directive, zones: readonly string[], { check }: CorefileContext): HostsConfig {
  const [file = "/etc/hosts", ...names] = directive.args;
  try {
    check(file);
  } catch (error) {
    throw failed(directive, (error as Error).message);
  }
  const lines: string[] = [];
  let config: HostsConfig = { file, lines, zones: zonesOr(names, zones, directive), ttl: 3600, reverse: true, fallthrough: [] };
  const table: Record<string, (option: Directive) => void> = {
    fallthrough: (option) => {
      config = { ...config, fallthrough: zonesOr(option.args, [""], option) };
    },
    ttl: (option) => {
      config = { ...config, ttl: numberOf(option.args[0], option, [1, 65_535]) };
    },
    no_reverse: (option) => {
      count(option, option, 0);
      config = { ...config, reverse: false };
    },
    // A file is read again soon after it has changed, whatever is said.
    reload: (option) => count(option, option, 1),
  };
  const isEntry = ({ name }: Directive) => /^[\d.]+$|:/.test(name);
  for (const option of directive.options.filter(isEntry)) lines.push([option.name, ...option.args].join(" "));
  eachOption({ ...directive, options: directive.options.filter((o) => !isEntry(o)) }, table);
  return config;
}

/** What the name server does whether a Corefile asks for it or not. */
const always: Readonly<Record<string, string>> = {
  errors: "",
  loop: "",
  reload: "",
  loadbalance: "",
  health: "it is served at --metrics-host and --metrics-port",
  ready: "it is served at --metrics-host and --metrics-port",
  prometheus: "it is served at --metrics-host and --metrics-port",
};

const plugins = [...Object.keys(always), "cache", "forward", "hosts", "kubernetes", "log", "rewrite"].sort().join(", ");

function server(block: Block, context: CorefileContext, note: (at: Directive, what: string) => void): ServerConfig {
  const at: Directive = { name: "server block", args: [], options: [], line: block.line };
  const zones = block.keys.map((key) => serverZone(key, at));
  const draft: Draft = { zones, rewrites: [], forwards: [], cache: withoutCache };
  const seen = new Set<string>();
  for (const d of block.directives) {
    if (seen.has(d.name) && !["forward", "rewrite", "log"].includes(d.name)) throw failed(d, "appears twice in a server block");
    seen.add(d.name);
    if (d.name === "cache") draft.cache = cache(d, zones);
    else if (d.name === "forward") draft.forwards = [...draft.forwards, forward(d, { ...context, note })];
    else if (d.name === "hosts") draft.hosts = hosts(d, zones, context);
    else if (d.name === "kubernetes")
      draft.kubernetes = kubernetes(d, zones, context, (option) => note(option, "it has no effect in CoreDNS either"));
    else if (d.name === "log") draft.log = log(d);
    else if (d.name === "rewrite") draft.rewrites = [...draft.rewrites, rewriteRule(d)];
    else if (Object.hasOwn(always, d.name)) {
      if (d.name === "loadbalance" && d.args.length > 0 && d.args[0] !== "round_robin")
        throw failed(d, `${d.args[0]} is not supported, only round_robin is`);
      const isUsual = d.name === "prometheus" && d.args.join() === ":9153";
      if (always[d.name] && !isUsual && d.args.length + d.options.length > 0) note(d, always[d.name]!);
    } else throw new ConfigError(d.line, `plugin ${JSON.stringify(d.name)} is not supported; supported plugins are ${plugins}`, d.file);
  }
  return draft;
}

/** Throws a ConfigError for what is no Corefile, or asks for what is not there. */
export function readCorefile(text: string, context: CorefileContext): Corefile {
  const notes: string[] = [];
  const note = ({ name, line }: Directive, what: string) => notes.push(`line ${line}: ${name}: ${what}`);
  const blocks = blocksOf(text, context);
  if (blocks.length === 0) throw new ConfigError(1, "has no server block");
  const servers = blocks.map((block) => server(block, context, note));
  const taken = new Map<string, number>();
  servers.forEach(({ zones, kubernetes }, i) => {
    const { line } = blocks[i]!;
    for (const zone of zones) {
      if (taken.has(zone))
        throw new ConfigError(line, `the server block on line ${taken.get(zone)} already serves the zone ${zone || "."}`);
      taken.set(zone, line);
    }
    const first = servers.find((s) => s.kubernetes)?.kubernetes;
    const { ttl, pods } = kubernetes ?? {};
    if (kubernetes && first && (first.ttl !== ttl || first.pods !== pods))
      throw new ConfigError(line, "kubernetes must have the same ttl and pods in every server block");
  });
  return { servers, notes };
}
