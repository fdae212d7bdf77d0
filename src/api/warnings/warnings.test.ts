import { expect, test } from "bun:test";
import { defaultGates } from "../../testing/default-version.ts";
import { copy } from "../equal.ts";
import type { Kinds } from "../gen/kinds.ts";
import { kindNamed } from "../kinds/mod.ts";
import type { KubeObject } from "../object.ts";
import { cidrWarnings, ipWarnings } from "./addresses.ts";
import { warningsOf } from "./mod.ts";

function warningsOnCreate(name: keyof Kinds, object: object): string[] {
  const kind = kindNamed(name);
  const candidate = copy({ metadata: { name: "a" }, ...object }) as KubeObject;
  kind.defaults?.(candidate, defaultGates);
  return warningsOf(kind, candidate, undefined, defaultGates);
}

const c = (more: object) => ({ name: "c", image: "i", ...more });
const AT = "spec.containers[0]";

test("a pod gets warnings for duplicate and deprecated settings", () => {
  const rows: [spec: object, warnings: string[]][] = [
    [{ containers: [c({})] }, []],
    [
      { nodeSelector: { "beta.kubernetes.io/os": "linux" }, containers: [c({})] },
      [
        'spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use "kubernetes.io/os" instead',
      ],
    ],
    [
      { containers: [c({ resources: { requests: { memory: "100m" } } })] },
      [
        `${AT}.resources.requests[memory]: fractional byte value "100m" is invalid, must be an integer`,
      ],
    ],
    [
      {
        containers: [
          c({
            env: [
              { name: "A", value: "1" },
              { name: "A", value: "$(A)2" },
              { name: "A", value: "3" },
            ],
          }),
        ],
      },
      [`${AT}.env[2]: hides previous definition of "A", which may be dropped when using apply`],
    ],
    [
      { containers: [c({ ports: [{ containerPort: 80 }, { containerPort: 80 }] })] },
      [`${AT}.ports[1]: duplicate port definition with ${AT}.ports[0]`],
    ],
    [
      {
        containers: [c({})],
        volumes: [
          {
            name: "v",
            configMap: {
              name: "m",
              items: [
                { key: "a", path: "p" },
                { key: "b", path: "p/q" },
              ],
            },
          },
        ],
      },
      ['volume "v" (ConfigMap "m"): overlapping paths: "p/q" with "p"'],
    ],
    [
      { containers: [c({})], volumes: [{ name: "v", rbd: { monitors: ["m"], image: "i" } }] },
      ["spec.volumes[0].rbd: deprecated in v1.28, non-functional in v1.31+"],
    ],
  ];
  for (const [spec, warnings] of rows)
    expect(warningsOnCreate("v1/Pod", { spec })).toEqual(warnings);
});

test("a workload gets warnings for its name, and for its template under the template's path", () => {
  const template = {
    spec: { nodeSelector: { "node-role.kubernetes.io/master": "" }, containers: [c({})] },
  };
  expect(
    warningsOnCreate("batch/v1/CronJob", {
      metadata: { name: "a.b" },
      spec: { schedule: "* * * * *", jobTemplate: { spec: { template } } },
    }),
  ).toEqual([
    expect.stringMatching(
      /^metadata.name: this is used in Pod names and hostnames, .*a DNS label is recommended: /,
    ),
    'spec.jobTemplate.spec.template.spec.nodeSelector[node-role.kubernetes.io/master]: use "node-role.kubernetes.io/control-plane" instead',
  ]);
});

test("address warnings show the canonical form", () => {
  expect(ipWarnings("ip", "10.0.0.1")).toEqual([]);
  expect(ipWarnings("ip", "FE80::1")).toEqual([
    'ip: IPv6 address "FE80::1" should be in RFC 5952 canonical format ("fe80::1")',
  ]);
  expect(ipWarnings("ip", "::ffff:1.2.3.4")).toEqual([
    'ip: non-standard IP address "::ffff:1.2.3.4" will be considered invalid in a future Kubernetes release: use "1.2.3.4"',
  ]);
  expect(cidrWarnings("cidr", "10.0.0.7/24")).toEqual([
    'cidr: CIDR value "10.0.0.7/24" is ambiguous in this context (should be "10.0.0.0/24" or "10.0.0.7/32"?)',
  ]);
});
