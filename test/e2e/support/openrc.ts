import { OwnMachine } from "./own-machine.ts";
import { openRcFiles } from "./tools.ts";

/** $1 has the files of OpenRC. */
const PREPARE = `
for folder in etc usr; do
  mkdir -p /run/changed/$folder /run/work/$folder
  mount -t overlay -o lowerdir=/$folder,upperdir=/run/changed/$folder,workdir=/run/work/$folder overlay /$folder
done
for folder in /var/lib /var/log; do mount -t tmpfs tmpfs $folder; done
mkdir -p /run/openrc /run/bin /etc/init.d
mount -t tmpfs tmpfs /etc/init.d
# Without rc-cgroup.sh, which would move services out of the test's cgroups.
[ -L /sbin ] && [ -L /lib ] && [ -L /bin ] || { echo "OpenRC's files would land outside the overlay of /usr" >&2; exit 1; }
# With an entry for ".", tar would set the mode of the real root directory to 700 while it works.
tar -C "$1" -c --exclude rc-cgroup.sh --exclude init.d --exclude share bin etc lib sbin usr | tar -C / -x --keep-directory-symlink --no-overwrite-dir
# What a boot creates.
(cd /run/openrc; mkdir starting started stopping inactive wasinactive failed hotplugged daemons options exclusive scheduled tmp)
echo default >/run/openrc/softlevel`;

/** The command that gives the machine on which it runs OpenRC, in mounts of its own. */
export const installOpenRc = (): string[] => ["sh", "-ec", PREPARE, "sh", openRcFiles()];

/** A machine on which services can be installed without a trace on this one. */
export async function bootWithOpenRc(): Promise<OwnMachine> {
  const machine = await OwnMachine.boot();
  await machine.ok(installOpenRc()).catch(async (error: unknown) => {
    await machine[Symbol.asyncDispose]();
    throw error;
  });
  return machine;
}
