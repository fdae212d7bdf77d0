// Finds the user's `docker login` for a registry, as the Docker CLI does: from a credential helper,
// or in config.json.
import { join } from "node:path";
import { isObject } from "../../api/equal.ts";
import { parseReference } from "../../api/rules/image-reference.ts";
import { type Auth, authOf } from "../../kubelet/images/credentials.ts";
import { fieldOf, parseAuthEntry, parseConfigObject } from "../../kubelet/images/docker-config.ts";
import { readText } from "../../platform/files.ts";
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

function entriesOf(config: object, name: string): [string, unknown][] {
  const value = fieldOf(config, name);
  return isObject(value) ? Object.entries(value) : [];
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
  const answer = parseConfigObject(stdout);
  const username = String(fieldOf(answer, "Username") ?? "");
  const secret = String(fieldOf(answer, "Secret") ?? "");
  return authOf(
    username === TOKEN_USER ? { identitytoken: secret } : { username, password: secret },
  );
}

async function loginIn(
  config: object,
  server: string,
  user: Owner | undefined,
  env: NodeJS.ProcessEnv,
): Promise<Auth | undefined> {
  const helper =
    entriesOf(config, "credHelpers").find(([key]) => key === server)?.[1] ??
    fieldOf(config, "credsStore");
  if (typeof helper === "string" && helper !== "")
    return await askHelper(helper, server, user, env);
  const auths = entriesOf(config, "auths");
  const found =
    auths.find(([key]) => key === server) ?? auths.find(([key]) => hostOf(key) === hostOf(server));
  return found && authOf(parseAuthEntry(found[1]));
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
  try {
    const config = parseConfigObject(readText(file)?.trim() || "{}");
    const auth = await loginIn(config, domain === "docker.io" ? DOCKER_HUB : domain, user, env);
    return auth !== undefined && Object.values(auth).some(Boolean) ? auth : undefined;
  } catch (error) {
    throw new Error(
      `cannot read the login for ${domain} from ${file}: ${(error as Error).message}`,
      { cause: error },
    );
  }
}
