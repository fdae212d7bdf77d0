// flanneld's options for syncing the kernel.
import { integer, type Option } from "../api/options/option.ts";

const SECOND = 1000;
const seconds = integer(
  "SECONDS",
  60,
  "seconds between checks of the kernel's packet filter rules, in addition to checks after a detected change",
  [1, 86_400],
);

/** The parsed value is in milliseconds, although the --iptables-resync flag takes seconds. */
const resyncPeriod: Option<number> = {
  ...seconds,
  flag: "iptables-resync",
  fallback: seconds.fallback * SECOND,
  show: (ms) => String(ms / SECOND),
  parse: (text) => seconds.parse(text) * SECOND,
};

export const flannelOptions = { resyncPeriod };
