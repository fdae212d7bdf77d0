// The flags of `docker build` that only Docker, Podman and Buildah implement, and that are passed on to them.
import { bool, type Flag, type FlagValues, list, text } from "../model/flags.ts";

/** A flag that may be repeated, and whose values may contain commas. */
export const repeated = (placeholder: string, help: string): Flag<readonly string[]> => ({
  ...list(placeholder, [], `${help}; may be repeated`),
  parse: (value) => [value],
});

export const builderFlags = {
  target: text("STAGE", "", "build stage that becomes the image"),
  platform: text("OS/ARCH", "", "platform to build for (default: this machine's)"),
  network: text("MODE", "", "network of RUN instructions, such as host or none"),
  label: repeated("NAME=VALUE", "label of the image"),
  secret: repeated("id=ID,src=FILE", "secret for RUN --mount=type=secret"),
  ssh: repeated("default|ID=SOCKET", "SSH agent or key for RUN --mount=type=ssh"),
  "build-context": repeated("NAME=VALUE", "additional build context"),
  "add-host": repeated("HOST:IP", "entry in /etc/hosts during the build"),
  "cache-from": repeated("SOURCE", "external source of cached layers"),
  "cache-to": repeated("DESTINATION", "external destination of cached layers"),
  "shm-size": text("BYTES", "", "size of /dev/shm during the build"),
  ulimit: repeated("TYPE=SOFT:HARD", "resource limit during the build"),
  pull: bool(false, "pull base images, instead of using those that the cluster has"),
};

/** Those that are set, as arguments. */
export function builderArguments(values: FlagValues<typeof builderFlags>): string[] {
  return (Object.keys(builderFlags) as (keyof typeof builderFlags)[]).flatMap((name) =>
    [values[name]].flat().flatMap((value) => (value === true ? [`--${name}`] : value ? [`--${name}=${value}`] : [])),
  );
}
