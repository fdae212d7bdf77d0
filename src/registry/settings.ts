// The registry of `kubun up`.
import { bool, integer, list } from "../api/options/option.ts";

/** In `registryUsers`, this stands for whoever reaches the port. */
export const EVERYONE = "*";

/** The first port that a new registry tries. */
export const FIRST_REGISTRY_PORT = 5000;

/** What a client of another user is told. */
export const OTHER_USER_MESSAGE =
  "this registry serves only root and the cluster's owner: add other users with the cluster's flag --registry-user";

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
  registryUsers: list(
    "USER",
    [],
    `name or UID of a user who may use that registry, besides root and the cluster's owner; '${EVERYONE}' is everyone who reaches its port; may be repeated`,
  ),
};
