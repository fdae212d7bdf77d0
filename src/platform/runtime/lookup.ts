// Resolves host names in a child process. On Linux, Bun calls getaddrinfo
// on the pool of one thread per CPU that also does fdatasync and file I/O, so
// two lookups that a DNS server does not answer can stop every write. getent
// makes the same call, with /etc/hosts and nsswitch.conf, without blocking that pool.
import type { LookupFunction } from "node:net";
import { waitAtMost } from "../time/wait.ts";
import { canConnect } from "./can-connect.ts";
import { withoutOomProtection } from "./oom-score.ts";
import { isBun, runtime } from "./runtime.ts";

/** The maximum number of concurrent lookups, each of which is a process. */
const MAX_LOOKUPS = 256;
/** Milliseconds that a lookup may take: the C library's own limit with three servers. */
const LOOKUP_TIMEOUT = 30_000;
/**
 * Milliseconds after which a lookup that failed may have timed out. resolv.conf allows no shorter
 * timeout.
 */
const MIN_TIMEOUT = 1000;
/** Milliseconds that the second attempt of such a lookup may take. It must exceed MIN_TIMEOUT. */
const RECHECK_TIMEOUT = 1100;
/**
 * Milliseconds for which a host's chosen IP address is cached. This matches Bun's own DNS cache.
 */
const ADDRESS_LIFETIME = 30_000;
/** Milliseconds until the next address is tried as well (RFC 8305). */
const ATTEMPT_DELAY = 250;
const CONNECT_TIMEOUT = 10_000;
const GETENT_NOT_FOUND = 2;

type HostAliases = readonly { ip: string; hostnames?: readonly string[] }[];

const hostAliases = new Set<HostAliases>();

/** Resolves these names in this process as if /etc/hosts had them, until the result is disposed. */
export function addHostAliases(aliases: HostAliases): Disposable {
  hostAliases.add(aliases);
  addressCache.clear();
  return {
    [Symbol.dispose]() {
      hostAliases.delete(aliases);
      addressCache.clear();
    },
  };
}

const aliasesOf = (name: string): string[] =>
  [...hostAliases]
    .flat()
    .flatMap(({ ip, hostnames }) => (hostnames?.includes(name.replace(/\.$/, "")) ? [ip] : []));

/**
 * Whether this module resolves the host. True for an alias, and on Bun on Linux for all but IP
 * addresses and "localhost".
 */
const needsLookup = (host: string): boolean =>
  !/^[\d.]*$|:/.test(host) &&
  ((isBun && process.platform === "linux" && host !== "localhost") || aliasesOf(host).length > 0);

const failure = (code: string, hostname: string): Error =>
  Object.assign(new Error(`getaddrinfo ${code} ${hostname}`), {
    code,
    hostname,
    syscall: "getaddrinfo",
  });

async function lookUpInRuntime(name: string): Promise<string[]> {
  const found = await process.getBuiltinModule("node:dns").promises.lookup(name, { all: true });
  return found.map(({ address }) => address);
}

let isExplaining = false;

/**
 * Repeats a failed lookup in the runtime, which reports the cause, unlike getent. At most one such
 * lookup runs at a time.
 */
async function explainFailure(name: string): Promise<string[]> {
  if (isExplaining) throw failure("ENOTFOUND", name);
  isExplaining = true;
  return await lookUpInRuntime(name).finally(() => {
    isExplaining = false;
  });
}

interface GetentResult {
  code: number;
  addresses: string[];
  /** A missing name and a timeout have the same exit code. Only the duration differs. */
  mayHaveTimedOut: boolean;
}

async function getent(name: string, timeout: number): Promise<GetentResult> {
  const started = performance.now();
  const child = withoutOomProtection(() =>
    runtime.spawn(["getent", "ahosts", name], {
      stdin: "ignore",
      stderr: "ignore",
      stdout: "pipe",
      env: process.env,
      timeout,
    }),
  );
  const stdout = await new Response(child.stdout).text();
  const code = await child.exited;
  const addresses = [...new Set(code === 0 ? stdout.match(/^[\da-f]*[.:]\S+/gm) : [])];
  const isSlow = performance.now() - started >= MIN_TIMEOUT;
  return { code, addresses, mayHaveTimedOut: addresses.length === 0 && isSlow };
}

async function lookUpWithGetent(name: string): Promise<string[]> {
  // getent would read the name as an option.
  if (name.startsWith("-")) throw failure("ENOTFOUND", name);
  let result = await getent(name, LOOKUP_TIMEOUT).catch(() => undefined);
  if (result?.mayHaveTimedOut) {
    // A busy machine also makes getent slow, but rarely twice in a row.
    result = await getent(name, RECHECK_TIMEOUT).catch(() => result);
    if (result?.mayHaveTimedOut) throw failure("EAI_AGAIN", name);
  }
  if (result?.addresses.length) return result.addresses;
  return await (result?.code === GETENT_NOT_FOUND ? explainFailure(name) : lookUpInRuntime(name));
}

const lookups = new Map<string, Promise<string[]>>();

/** At least one address, the preferred first. Rejects as `dns.lookup` does. */
function addressesOf(name: string): Promise<string[]> {
  const aliased = aliasesOf(name);
  if (aliased.length > 0) return Promise.resolve(aliased);
  const running = lookups.get(name);
  if (running) return running;
  if (lookups.size >= MAX_LOOKUPS) {
    const message = `lookup ${name}: ${MAX_LOOKUPS} other lookups are waiting for the DNS server`;
    return Promise.reject(Object.assign(failure("EAI_AGAIN", name), { message }));
  }
  const started = lookUpWithGetent(name).finally(() => lookups.delete(name));
  lookups.set(name, started);
  return started;
}

/** For the option `lookup` of node:net, node:tls and node:http. */
export const lookup: LookupFunction = (name, options, done) => {
  if (!needsLookup(name)) return process.getBuiltinModule("node:dns").lookup(name, options, done);
  addressesOf(name).then(
    (addresses) => {
      const found = addresses.map((address) => ({
        address,
        family: address.includes(":") ? 6 : 4,
      }));
      if (options.all) done(null, found);
      else done(null, found[0]!.address, found[0]!.family);
    },
    (error: Error) => done(error, ""),
  );
};

/** The address that accepts a connection first, or the preferred one if none does. */
async function firstToConnect(addresses: readonly string[], port: number): Promise<string> {
  if (addresses.length === 1) return addresses[0]!;
  const attempts: Promise<string>[] = [];
  for (const host of addresses) {
    const attempt = canConnect({ host, port }, CONNECT_TIMEOUT).then((connects) =>
      connects ? host : Promise.reject(),
    );
    attempts.push(attempt);
    // The next attempt starts when this one fails or is slow.
    const winner = await waitAtMost(
      Promise.race([Promise.any(attempts), attempt]),
      ATTEMPT_DELAY,
    ).catch(() => undefined);
    if (winner) return winner;
  }
  return await Promise.any(attempts).catch(() => addresses[0]!);
}

const addressCache = new Map<string, Promise<string>>();

/**
 * For `runtime.connect`, which has no option `lookup`: calls `use` with the address to
 * connect to.
 */
export function withResolvedAddress<T>(
  host: string,
  port: number,
  use: (address: string) => Promise<T>,
): Promise<T> {
  if (!needsLookup(host)) return use(host);
  const key = `${host}:${port}`;
  const cached = addressCache.get(key);
  const address = cached ?? addressesOf(host).then((addresses) => firstToConnect(addresses, port));
  const evict = (): void => void (addressCache.get(key) === address && addressCache.delete(key));
  if (!cached) {
    addressCache.set(key, address);
    setTimeout(evict, ADDRESS_LIFETIME).unref();
  }
  return address.then(use).catch((error: unknown) => {
    evict();
    throw error;
  });
}
