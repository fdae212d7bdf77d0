// The registry of `kubun up`.
import { bool, integer } from "../api/options/option.ts";

export const registryOptions = {
  registry: bool(
    false,
    "serve an OCI registry on localhost, from which every node pulls under the same name",
  ),
  registryPort: integer(
    "N",
    0,
    "port of that registry; 0 is the one that it had before, or the first free one from 5000",
    [0, 65535],
  ),
};
