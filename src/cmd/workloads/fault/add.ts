// `kubun fault add`
import { faultTypes, faultVerbs } from "../../../client/fault-rule.ts";
import { apiFlags } from "../../model/api-config.ts";
import { command, duration, integer, list, text, UsageError } from "../../model/flags.ts";
import { withTestServices } from "../../model/test-services.ts";

const MAX_COUNT = 2 ** 31 - 1;

export default command({
  name: "fault add",
  summary: "Makes API requests to a test cluster fail or wait, and prints the fault's ID",
  usage: faultTypes.join("|"),
  maxArguments: 1,
  validArgs: () => faultTypes,
  description: `Types:
  error      Fail with the HTTP status of --code
  conflict   Fail with 409 Conflict; by default updates and patches
  throttle   Fail with 429 Too Many Requests and a Retry-After header
  latency    Wait for --delay, and then go on
  lost       Apply a write, and then fail with 504 Timeout
  drop       End open watches and each new one
  expire     End open watches with 410 Expired, and refuse resumed watches and later pages of lists
  lag        Deliver the events of watches --delay late
  hold       Keep the events of watches back until the fault is removed, or for --delay`,
  examples: [
    [
      "kubun fault add conflict --resource deployments/status --times 3",
      "Fail the next three status updates of Deployments",
    ],
    [
      "kubun fault add error --code 503 --user system:serviceaccount:shop:operator --every 2",
      "Fail every second request of one client",
    ],
    ["kubun fault add latency --delay 2s --verb list", "Delay all lists"],
    [
      "kubun fault add lost --verb create --resource pods --nth 3",
      "Create the third pod, but tell its client that the request timed out",
    ],
    ["kubun fault add expire --resource pods --times 1", "Make the informers of pods list again"],
  ],
  flags: {
    ...apiFlags,
    user: list(
      "NAME",
      [],
      "user whose requests match (default: all but the cluster's own components); may be repeated",
    ),
    verb: list("VERB", [], `verb that matches (${faultVerbs.join(", ")}); may be repeated`),
    resource: list(
      "RESOURCE",
      [],
      "resource that matches, such as pods, deployments.apps or pods/status; may be repeated",
    ),
    namespace: { ...list("NAME", [], "namespace that matches; may be repeated"), short: "n" },
    object: list("NAME", [], "name of the object that matches; may be repeated"),
    code: {
      ...integer(
        "N",
        0,
        "HTTP status of the types error (default 500) and lost (default 504)",
        [400, 599],
      ),
      show: () => "",
    },
    message: text("TEXT", "", "message of the error"),
    "retry-after": duration(
      0,
      "Retry-After of the type throttle, rounded up to seconds (default 1s)",
    ),
    delay: duration(
      0,
      "real time before the request fails or goes on, before the watch ends, or by which its events are late",
    ),
    times: integer("N", 0, "number of requests to affect; 0 for all until the fault is removed", [
      0,
      MAX_COUNT,
    ]),
    every: integer("N", 1, "affect only every Nth matching request", [1, MAX_COUNT]),
    nth: {
      ...integer(
        "N",
        0,
        "affect the Nth matching request from now, and with --times also those after it",
        [1, MAX_COUNT],
      ),
      show: () => "",
    },
  },
  async run(o, [type]) {
    if (type === undefined)
      throw new UsageError(`name the type of the fault: ${faultTypes.join(", ")}`);
    const rule = {
      type,
      users: [...o.user],
      verbs: [...o.verb],
      resources: [...o.resource],
      namespaces: [...o.namespace],
      names: [...o.object],
      code: o.code,
      message: o.message,
      retryAfterSeconds: Math.min(Math.ceil(o["retry-after"] / 1000), MAX_COUNT),
      delayMs: Math.min(Math.ceil(o.delay), MAX_COUNT),
      times: o.times,
      every: o.every > 1 ? o.every : 0,
      nth: o.nth,
    };
    const { id, warnings } = await withTestServices(o, ({ faults }) => faults.add(rule));
    for (const warning of warnings?.messages ?? []) process.stderr.write(`Warning: ${warning}\n`);
    process.stdout.write(`${id}\n`);
  },
});
