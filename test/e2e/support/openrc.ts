import { OwnMachine } from "./own-machine.ts";

/** Stands in for OpenRC's command: it runs what a unit's script says. */
const RC_SERVICE = `#!/bin/sh
pid=/run/$1.pid
runs() { [ -s $pid ] && grep -q '^State:.[^Z]' "/proc/$(cat $pid)/status" 2>/dev/null; }
stop() { if runs; then kill "$(cat $pid)"; fi; while runs; do sleep 0.05; done; rm -f $pid; }
case $2 in
  status) runs ;;
  stop) stop ;;
  restart)
    stop
    . /etc/init.d/$1
    cd "$directory" && setsid $command $command_args >>"$output_log" 2>&1 </dev/null &
    echo $! >$pid ;;
esac
`;

const PREPARE = `
for folder in etc usr/local; do
  mkdir -p /run/changed/$folder /run/work/$folder
  mount -t overlay -o lowerdir=/$folder,upperdir=/run/changed/$folder,workdir=/run/work/$folder overlay /$folder
done
for folder in /var/lib /var/log; do mount -t tmpfs tmpfs $folder; done
mkdir -p /run/openrc /run/bin /etc/init.d /etc/runlevels/default
printf %s "$1" >/run/bin/rc-service
chmod +x /run/bin/rc-service`;

/** A machine on which services can be installed without a trace on this one. `rc-service` is in /run/bin. */
export async function bootWithOpenRc(): Promise<OwnMachine> {
  const machine = await OwnMachine.boot();
  await machine.ok(["sh", "-ec", PREPARE, "sh", RC_SERVICE]).catch(async (error: unknown) => {
    await machine[Symbol.asyncDispose]();
    throw error;
  });
  return machine;
}
