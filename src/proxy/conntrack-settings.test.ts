import { expect, test } from "bun:test";
import { withDefaults } from "../api/options/settings.ts";
import {
  type ConntrackSettings,
  conntrackOptions,
  conntrackSysctls,
  ownTimeouts,
} from "./conntrack-settings.ts";
import { applyConntrackSettings } from "./conntrack-sysctls.ts";

const settingsOf = (given: Partial<ConntrackSettings>) => withDefaults(conntrackOptions, given);
const CLOSE_WAIT = "net/netfilter/nf_conntrack_tcp_timeout_close_wait";

test.each<[Partial<ConntrackSettings>, Record<string, number> | undefined]>([
  [{}, { close_wait: 3600 }],
  [{ conntrackTcpTimeoutEstablished: 90_500 }, { close_wait: 3600, established: 90 }],
  [{ conntrackTcpTimeoutCloseWait: 0 }, undefined],
  [{ conntrackTcpTimeoutCloseWait: 5000 }, undefined],
])("with %j, the cluster's connections have the timeouts %j", (given, timeouts) => {
  expect(ownTimeouts(settingsOf(given))).toEqual(timeouts);
});

test.each([
  [undefined, false, undefined],
  [undefined, true, "3600"],
  [0, true, undefined],
  [5000, false, "5"],
])(
  "with a CLOSE_WAIT of %p, and a kernel without own timeouts: %p, the machine's becomes %p",
  (conntrackTcpTimeoutCloseWait, lacksOwnTimeouts, value) => {
    const facts = { cpus: 1, buckets: 0, lacksOwnTimeouts };
    expect(conntrackSysctls(settingsOf({ conntrackTcpTimeoutCloseWait }), facts)).toEqual(
      value ? { [CLOSE_WAIT]: value } : {},
    );
  },
);

test("the limit that scales with the CPUs is bounded, but not below --conntrack-min", () => {
  const maxWith = (conntrackMin: number) =>
    conntrackSysctls(settingsOf({ conntrackMin }), {
      cpus: 64,
      buckets: 0,
      lacksOwnTimeouts: false,
    })["net/netfilter/nf_conntrack_max"];
  expect([1, 2_000_000].map(maxWith)).toEqual(["1048576", "2000000"]);
});

test("by default, a sysctl is set only if the kernel has no own timeouts", () => {
  const values: unknown[] = [];
  // A machine without conntrack logs the value instead.
  const warn = (_: string, fields?: Record<string, unknown>) => void values.push(fields?.value);
  const log = { info() {}, warn, error() {} };
  for (const lacksOwnTimeouts of [false, true])
    applyConntrackSettings(settingsOf({}), (_, value) => values.push(value), log, lacksOwnTimeouts);
  expect(values).toEqual(["3600"]);
});
