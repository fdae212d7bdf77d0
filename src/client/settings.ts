// Leader election options, with upstream's defaults.
import { duration, type Option } from "../api/options/option.ts";

const withFlag = (flag: string, option: Option<number>): Option<number> => ({ ...option, flag });

export const electionOptions = {
  leaseDuration: withFlag(
    "leader-elect-lease-duration",
    duration(15_000, "how long candidates wait after the leader's last renewal before taking over"),
  ),
  renewDeadline: withFlag(
    "leader-elect-renew-deadline",
    duration(10_000, "how long the leader retries renewing its Lease before it stops leading"),
  ),
  retryPeriod: withFlag(
    "leader-elect-retry-period",
    duration(2_000, "interval between attempts to acquire or renew the leader election Lease"),
  ),
};
