// The flags of `docker build` that only Docker, Podman and Buildah implement, and that are passed
// on to them.
import type { BuildFlag } from "../../cluster/images/builders/builder.ts";
import { bool, type Flag, type FlagValues, list, text } from "../model/flags.ts";

/** A flag that may be repeated, and whose values may contain commas. */
export const repeatableFlag = (placeholder: string, help: string): Flag<readonly string[]> => ({
  ...list(placeholder, [], `${help}; may be repeated`),
  parse: (value) => [value],
});

const platform: Flag<string> = {
  ...text("OS/ARCH", "", "platform to build for (default: this machine's)"),
  parse: (value) => {
    if (value.includes(",")) throw new Error("must be one platform, because a node runs only one");
    return value;
  },
};

const addHost: Flag<readonly string[]> = {
  ...repeatableFlag("HOST:IP", "entry in /etc/hosts during the build"),
  // Docker also takes lists, HOST=IP and brackets, but only this form suits every builder.
  parse: (value) =>
    value.split(",").map((entry) => entry.replace(/^([^:=]*)[:=]\[?(.*?)\]?$/, "$1:$2")),
};

export const builderFlags = {
  target: text("STAGE", "", "build stage that becomes the image"),
  platform,
  network: text("MODE", "", "network of RUN instructions, such as host or none"),
  label: repeatableFlag("NAME=VALUE", "label of the image"),
  secret: repeatableFlag("id=ID,src=FILE", "secret for RUN --mount=type=secret"),
  ssh: repeatableFlag("default|ID=SOCKET", "SSH agent or key for RUN --mount=type=ssh"),
  "build-context": repeatableFlag("NAME=VALUE", "additional build context"),
  "add-host": addHost,
  "cache-from": repeatableFlag("SOURCE", "external source of cached layers"),
  "cache-to": repeatableFlag("DESTINATION", "external destination of cached layers"),
  "shm-size": text("BYTES", "", "size of /dev/shm during the build"),
  ulimit: repeatableFlag("TYPE=SOFT:HARD", "resource limit during the build"),
  pull: bool(false, "pull base images, instead of using those that the cluster has"),
};

/** Returns the builder flags that the user set. */
export function givenBuilderFlags(values: FlagValues<typeof builderFlags>): BuildFlag[] {
  return (Object.keys(builderFlags) as (keyof typeof builderFlags)[]).flatMap((name) =>
    [values[name]]
      .flat()
      .flatMap((value): BuildFlag[] => (value === true ? [[name]] : value ? [[name, value]] : [])),
  );
}
