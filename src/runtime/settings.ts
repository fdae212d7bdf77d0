// The embedded runtime's CNI settings, with containerd's names.
import { list, text } from "../api/options/option.ts";

export const runtimeOptions = {
  cniConfDir: text("DIR", "/etc/cni/net.d", "directory of the CNI configuration"),
  cniBinDirs: list(
    "DIRS",
    [
      "/usr/lib/cni",
      "/opt/cni/bin",
      "/usr/libexec/cni",
      "/usr/local/libexec/cni",
      "/usr/local/lib/cni",
    ],
    "directories of the CNI plugin binaries",
  ),
};

/** The names of containerd's command line client. openSUSE calls it containerd-ctr. */
export const ctrNames: readonly string[] = ["ctr", "containerd-ctr"];
