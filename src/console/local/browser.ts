// How a URL is opened on the user's desktop.

/**
 * The command to which the URL is appended; undefined where there is no desktop.
 *
 * @param isInstalled whether a program is on PATH
 * @param sudoUid the user who ran sudo, whose browser it is: a browser must not run as root
 */
export function browserCommand(
  env: NodeJS.ProcessEnv,
  isInstalled: (program: string) => boolean,
  sudoUid?: number,
): string[] | undefined {
  // $BROWSER is a colon-separated list of programs.
  const candidates = [
    ...(env.BROWSER?.split(":") ?? []),
    ...(env.DISPLAY || env.WAYLAND_DISPLAY ? ["xdg-open"] : []),
  ];
  const program = candidates.find((name) => name !== "" && isInstalled(name));
  if (!program) return undefined;
  if (sudoUid === undefined) return [program];
  // sudo removes the variables by which a program finds the desktop session.
  const session = {
    DISPLAY: env.DISPLAY,
    WAYLAND_DISPLAY: env.WAYLAND_DISPLAY,
    XAUTHORITY: env.XAUTHORITY,
    XDG_RUNTIME_DIR: `/run/user/${sudoUid}`,
    DBUS_SESSION_BUS_ADDRESS: `unix:path=/run/user/${sudoUid}/bus`,
  };
  const variables = Object.entries(session).flatMap(([name, value]) =>
    value ? [`${name}=${value}`] : [],
  );
  return ["sudo", "-n", "-H", "-u", `#${sudoUid}`, "--", "env", ...variables, program];
}
