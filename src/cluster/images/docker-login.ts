// Finds the user's `docker login` for a registry, as the Docker CLI does: in DOCKER_AUTH_CONFIG,
// from a credential helper, or in config.json.

import { join } from "node:path";
import { struct } from "../../api/codec/go-types.ts";
import { parseReference } from "../../api/rules/image-reference.ts";
import { type Auth, authOf } from "../../kubelet/images/credentials.ts";
import {
  authEntry,
  decodeAuth,
  decodeCredentials,
  type Registries,
} from "../../kubelet/images/docker-config.ts";
import { readText } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { run } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { becomeUser, userEnvironment } from "../model/sudo-user.ts";
import { invokingHome, type Owner, sudoUser } from "../model/user.ts";

/** The key under which Docker keeps the login for Docker Hub. */
const DOCKER_HUB = "https://index.docker.io/v1/";
/** Milliseconds that a helper may take, which may ask the user to unlock a keyring. */
const HELPER_TIMEOUT = 120_000;
/**
 * What a helper prints if it has no login, and the user name with which it marks an identity token.
 */
const NOT_FOUND = "credentials not found in native keychain";
const TOKEN_USER = "<token>";

const hostOf = (key: string): string => key.replace(/^https?:\/\//, "").split("/", 1)[0]!;

interface ConfigFile {
  readonly auths?: Registries;
  readonly credsStore?: string;
  readonly credHelpers?: Readonly<Record<string, string>>;
}

const configFile = struct("configfile.ConfigFile", {
  auths: { "*": authEntry },
  credsStore: "string",
  credHelpers: { "*": "string" },
});
const configVariable = struct("configfile.configEnv", {
  auths: { "*": struct("configfile.configEnvAuth", { auth: "string" }) },
});
const helperReply = struct("credentials.Credentials", { Username: "string", Secret: "string" });

/**
 * The login in the value of DOCKER_AUTH_CONFIG. As in the Docker CLI, a value with anything but
 * `auth` fields is ignored with a warning, because CI systems use this variable for more.
 */
function loginInVariable(text: string, server: string): Auth | undefined {
  try {
    const { auths = {} } = decodeCredentials<ConfigFile>(text, configVariable, {
      unknownFields: "reject",
    });
    for (const { auth = "" } of Object.values(auths)) decodeAuth(auth);
    return Object.hasOwn(auths, server) ? authOf(auths[server]!) : undefined;
  } catch (error) {
    logger("kubun").warn("Ignoring DOCKER_AUTH_CONFIG", { err: (error as Error).message });
    return undefined;
  }
}

/**
 * Under sudo, the helper runs as the calling user: it is that user's choice of program, and has
 * that user's keyring.
 */
function helperCommand(program: string, user: Owner | undefined): string[] {
  if (user === undefined) return [program, "get"];
  const [name, ...options] = becomeUser(user);
  // Look it up here, because the helper gets the user's PATH.
  const setpriv = which(name!);
  if (setpriv === undefined)
    throw new Error(`${name} is needed to run ${program} as the user who called sudo`);
  return [setpriv, ...options, program, "get"];
}

async function askHelper(
  helper: string,
  server: string,
  user: Owner | undefined,
  env: NodeJS.ProcessEnv,
): Promise<Auth | undefined> {
  if (helper.includes("/")) throw new Error(`invalid credential helper ${JSON.stringify(helper)}`);
  const program = `docker-credential-${helper}`;
  const { code, stdout, stderr } = await run(helperCommand(program, user), {
    input: server,
    env,
    timeout: HELPER_TIMEOUT,
  });
  if (code !== 0 && stdout.trim() === NOT_FOUND) return undefined;
  if (code !== 0)
    throw new Error(`${program} failed: ${stderr.trim() || stdout.trim() || `exit code ${code}`}`);
  const { Username: username = "", Secret: secret = "" } = decodeCredentials<{
    Username?: string;
    Secret?: string;
  }>(stdout, helperReply);
  return authOf(
    username === TOKEN_USER ? { identitytoken: secret } : { username, password: secret },
  );
}

async function loginIn(
  config: ConfigFile,
  server: string,
  user: Owner | undefined,
  env: NodeJS.ProcessEnv,
): Promise<Auth | undefined> {
  const helpers = Object.entries(config.credHelpers ?? {});
  const helper = helpers.find(([key]) => key === server)?.[1] ?? config.credsStore;
  if (helper) return await askHelper(helper, server, user, env);
  const auths = Object.entries(config.auths ?? {});
  const found =
    auths.find(([key]) => key === server) ?? auths.find(([key]) => hostOf(key) === hostOf(server));
  return found && authOf(found[1]);
}

/**
 * Resolves with undefined if the user is not logged in to the image's registry. @throws Error that
 * names the file
 */
export async function dockerLogin(
  image: string,
  ownEnv: NodeJS.ProcessEnv = process.env,
): Promise<Auth | undefined> {
  const user = sudoUser(ownEnv);
  const env = user === undefined ? ownEnv : userEnvironment(user);
  const file = join(env.DOCKER_CONFIG || join(invokingHome(), ".docker"), "config.json");
  const { domain } = parseReference(image);
  const server = domain === "docker.io" ? DOCKER_HUB : domain;
  const fromVariable = env.DOCKER_AUTH_CONFIG && loginInVariable(env.DOCKER_AUTH_CONFIG, server);
  if (fromVariable) return fromVariable;
  try {
    const config = decodeCredentials<ConfigFile>(readText(file)?.trim() || "{}", configFile);
    const auth = await loginIn(config, server, user, env);
    return auth !== undefined && Object.values(auth).some(Boolean) ? auth : undefined;
  } catch (error) {
    throw new Error(
      `cannot read the login for ${domain} from ${file}: ${(error as Error).message}`,
      { cause: error },
    );
  }
}
