// The daemon's flags.
import { integer, text } from "../../api/options/option.ts";

export const bgpOptions = {
  /** The default is the path that BIRD's clients use in calico/node. */
  controlSocket: text(
    "FILE",
    "/var/run/calico/bird.ctl",
    "control socket for birdcl and 'kubun calicoctl node status'; \"\" disables it",
  ),
  maxPrefixes: integer(
    "N",
    0,
    "maximum number of prefixes per IP family that a peer may advertise before its session is closed; 0 for no limit",
    [0, 2 ** 32 - 1],
  ),
};
