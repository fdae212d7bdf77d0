// The advice of `kubun doctor`: what hinders some pods or users, and no start.
import { kubernetesVersions, minorOf } from "../../api/version.ts";
import { missingFilesWarning } from "../../runtime/images/bun-userland.ts";
import type { Finding } from "../model/finding.ts";
import type { Facts } from "./facts.ts";
import { applyRules, ok, type Rules, warning } from "./rules.ts";
import { tunProblem } from "./tun.ts";

/** Below these limits, a few programs that watch files exhaust a user's inotify quota. */
const inotifyLimits = [
  { sysctl: "fs.inotify.max_user_instances", fact: "inotifyInstances", min: 512 },
  { sysctl: "fs.inotify.max_user_watches", fact: "inotifyWatches", min: 65_536 },
] as const;
const OPEN_FILES = 4096;

const rules: Rules<Facts> = {
  "TUN device": ({ tunError }) => (tunError ? warning(tunProblem(tunError)) : ok("usable")),
  containerd: ({ containerd }) =>
    ({
      running: ok("running; a cluster uses it only with --container-runtime-endpoint"),
      installed: ok("installed, for --runtime containerd"),
      absent: ok("not installed; the embedded runtime does not need it"),
    })[containerd],
  firewall: ({ root, firewall, lockedChains }) => {
    if (!root) return warning("not tested, which needs root");
    if (!Array.isArray(firewall))
      return warning(`cannot be read (${firewall.error}): pods may not reach each other`);
    if (lockedChains.length > 0)
      return warning(
        `${lockedChains.join(", ")} can stop pods, and only its own program can change it: 'up' prints what to allow there`,
      );
    return firewall.length === 0
      ? ok("allows pod traffic")
      : ok(
          `${firewall.join(", ")} would stop pods; a running cluster allows its own traffic, node ports, host ports and load balancers there. Your rules decide about all other ports`,
        );
  },
  // wording-ignore: a value of the JSON output
  "name servers": ({ nameServers }) =>
    nameServers.length > 0
      ? ok(nameServers.join(", "))
      : warning("/etc/resolv.conf lists no IPv4 DNS server: pods may not resolve external names"),
  proxy: ({ proxies }) => {
    const names = Object.keys(proxies).filter((n) => !/^no_proxy$/i.test(n));
    return ok(
      names.length > 0
        ? `images are pulled through the proxy in ${names.join(", ")}`
        : "none is set",
    );
  },
  kubectl: ({ kubectl, kubernetesVersion }) => {
    // kubectl may be one minor version older or newer than the cluster, by upstream's policy.
    const served = (kubernetesVersion ? [kubernetesVersion] : kubernetesVersions).map(minorOf);
    const [oldest, newest] = [served[0]! - 1, served.at(-1)! + 1];
    const supportedRange = `1.${oldest} to 1.${newest} are supported`;
    if (kubectl === undefined) return warning(`not found on PATH; ${supportedRange}`);
    return kubectl < oldest || kubectl > newest
      ? warning(
          `1.${kubectl} is on PATH, and ${supportedRange}: most commands work, but newer fields may be lost`,
        )
      : ok(`1.${kubectl} is supported`);
  },
  limits: ({ limits }) => {
    const low = inotifyLimits.filter(({ fact, min }) => limits[fact] < min);
    if (low.length > 0)
      return warning(
        `${low.map(({ sysctl, fact }) => `${sysctl} is ${limits[fact]}`).join(", ")}: with many pods, some fail with "too many open files"`,
        `sudo sysctl -w ${low.map(({ sysctl, min }) => `${sysctl}=${min}`).join(" ")}`,
      );
    return limits.openFiles < OPEN_FILES
      ? warning(`a process can open only ${limits.openFiles} files`, `ulimit -n ${OPEN_FILES}`)
      : ok("high enough");
  },
  "Bun image"({ bunProblem, utilityError, missingInBunImage = [] }) {
    if (bunProblem) return warning(`pods of kubun.dev/bun cannot start: ${bunProblem}`);
    if (utilityError)
      return warning(
        `this machine's ls does not run in kubun.dev/bun (${utilityError}): pods that need utilities should use another image, such as oven/bun`,
      );
    return missingInBunImage.length > 0
      ? warning(missingFilesWarning(missingInBunImage.join(", ")))
      : ok("this machine has the shells and libraries that kubun.dev/bun copies");
  },
};

export const evaluate = (facts: Facts): Finding[] => applyRules(rules, facts);
