// The auth store: users, roles and permissions. It is part of the state machine, and so identical
// on every member.

import { Buffer } from "../../platform/buffer.ts";
import { Refused } from "../mvcc/errors.ts";
import type { Span } from "../mvcc/key.ts";
import { KeyRanges, spanOfPermission } from "./ranges.ts";
import { SimpleTokens } from "./tokens.ts";
import {
  type AuthChange,
  type AuthDump,
  type AuthInfo,
  type Permission,
  ROOT,
  type Role,
  type User,
} from "./types.ts";

/** The merged permissions of all of a user's roles. */
interface UserPermissions {
  root: boolean;
  read: KeyRanges;
  write: KeyRanges;
}

/** The result of an auth change. It has a token if the change was an authentication. */
export type AuthResult = { token?: string };

/** Go orders strings by their bytes. */
const byBytes = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b));

export class Auth {
  readonly tokens = new SimpleTokens();
  readonly #users = new Map<string, User>();
  readonly #roles = new Map<string, Role>();
  /** Indexed by user name. Every change clears it. */
  readonly #permissionCache = new Map<string, UserPermissions>();
  #revision = 1;
  #enabled = false;
  #lastIndexAtStart = 0;

  get enabled(): boolean {
    return this.#enabled;
  }

  /** Starts at 1, and is incremented by each change of users or roles. */
  get revision(): number {
    return this.#revision;
  }

  user(name: string): User | undefined {
    return this.#users.get(name);
  }

  role(name: string): Role | undefined {
    return this.#roles.get(name);
  }

  /** Returns the users, sorted by name. */
  users(): User[] {
    return [...this.#users.values()].sort((a, b) => byBytes(a.name, b.name));
  }

  roles(): Role[] {
    return [...this.#roles.values()].sort((a, b) => byBytes(a.name, b.name));
  }

  /** @throws Refused "user-empty", "auth-old-revision" or "permission-denied" */
  requirePermission(caller: AuthInfo, access: "read" | "write", span: Span): void {
    if (caller.revision === 0) throw new Refused("user-empty");
    if (caller.revision < this.#revision) throw new Refused("auth-old-revision");
    const allowed = this.#permissionsOf(caller.user);
    if (!allowed.root && !allowed[access].covers(span)) throw new Refused("permission-denied");
  }

  /** Rejects anonymous callers. */
  requireUser(caller: AuthInfo): void {
    if (caller.revision === 0) throw new Refused("user-empty");
  }

  /** @throws Refused "user-empty", "user-not-found" or "permission-denied" */
  requireRoot(caller: AuthInfo): void {
    if (caller.user === "") throw new Refused("user-empty");
    if (!this.#users.has(caller.user)) throw new Refused("user-not-found");
    if (!this.isRoot(caller.user)) throw new Refused("permission-denied");
  }

  isRoot(user: string): boolean {
    return this.hasRole(user, ROOT);
  }

  hasRole(user: string, role: string): boolean {
    return this.#users.get(user)?.roles.includes(role) === true;
  }

  /**
   * @param index the log entry's index, which is the suffix of a simple token
   * @param now in milliseconds
   * @throws Refused, without changing anything
   */
  apply(change: AuthChange, index: number, now: number): AuthResult {
    if (change.do === "authenticate")
      return { token: this.#authenticate(change.user, change.token, index, now) };
    if (this.#change(change)) {
      this.#revision++;
      this.#permissionCache.clear();
    }
    return {};
  }

  /**
   * Invalidates the tokens that the log had at the member's start, applied or not. The log does not
   * say which of them have expired.
   */
  dropTokensUpTo(lastIndex: number): void {
    this.#lastIndexAtStart = lastIndex;
    this.tokens.clear();
  }

  dump(): AuthDump {
    return {
      enabled: this.#enabled,
      revision: this.#revision,
      users: this.users(),
      roles: this.roles(),
    };
  }

  /** Replaces all users and roles, and invalidates all tokens. */
  restore(dump: AuthDump): void {
    this.#users.clear();
    this.#roles.clear();
    this.#permissionCache.clear();
    this.tokens.clear();
    for (const user of dump.users) this.#users.set(user.name, { ...user, roles: [...user.roles] });
    for (const role of dump.roles)
      this.#roles.set(role.name, { ...role, permissions: role.permissions.map((p) => ({ ...p })) });
    this.#enabled = dump.enabled;
    this.#revision = dump.revision;
  }

  #authenticate(name: string, prefix: string, index: number, now: number): string {
    this.requirePasswordUser(name);
    const token = `${prefix}.${index}`;
    if (index > this.#lastIndexAtStart) this.tokens.assign(token, name, now);
    return token;
  }

  /**
   * Returns the user if it can authenticate with a password.
   *
   * @throws Refused "auth-not-enabled", "auth-failed" or "no-password-user"
   */
  requirePasswordUser(name: string): User {
    if (!this.#enabled) throw new Refused("auth-not-enabled");
    const user = this.#users.get(name);
    if (!user) throw new Refused("auth-failed");
    if (user.noPassword) throw new Refused("no-password-user");
    return user;
  }

  /** Returns whether the revision must be incremented. */
  #change(change: Exclude<AuthChange, { do: "authenticate" }>): boolean {
    switch (change.do) {
      case "enable":
        return this.#enable();
      case "disable":
        if (!this.#enabled) return false;
        this.#enabled = false;
        this.tokens.clear();
        return true;
      case "userAdd": {
        const { user: name, password, noPassword } = change;
        if (name === "") throw new Refused("user-empty");
        if (this.#users.has(name)) throw new Refused("user-exists");
        this.#users.set(name, {
          name,
          password: noPassword ? "" : password,
          noPassword,
          roles: [],
        });
        return true;
      }
      case "userDelete":
        if (this.#enabled && change.user === ROOT) throw new Refused("invalid-auth-management");
        this.#userOf(change.user);
        this.#users.delete(change.user);
        this.tokens.revoke(change.user);
        return true;
      case "userPassword": {
        const user = this.#userOf(change.user);
        this.#users.set(user.name, { ...user, password: user.noPassword ? "" : change.password });
        this.tokens.revoke(user.name);
        return true;
      }
      case "userGrant": {
        const user = this.#userOf(change.user);
        // The root role is built in, so it can be granted without being created.
        if (change.role !== ROOT) this.#roleOf(change.role);
        if (user.roles.includes(change.role)) return false;
        this.#users.set(user.name, { ...user, roles: [...user.roles, change.role].sort(byBytes) });
        return true;
      }
      case "userRevoke": {
        if (this.#enabled && change.user === ROOT && change.role === ROOT)
          throw new Refused("invalid-auth-management");
        const user = this.#userOf(change.user);
        if (!user.roles.includes(change.role)) throw new Refused("role-not-granted");
        this.#users.set(user.name, { ...user, roles: user.roles.filter((r) => r !== change.role) });
        return true;
      }
      case "roleAdd":
        if (change.role === "") throw new Refused("role-empty");
        if (this.#roles.has(change.role)) throw new Refused("role-exists");
        this.#roles.set(change.role, { name: change.role, permissions: [] });
        return true;
      case "roleDelete":
        if (this.#enabled && change.role === ROOT) throw new Refused("invalid-auth-management");
        this.#roleOf(change.role);
        this.#roles.delete(change.role);
        for (const user of this.#users.values()) {
          if (user.roles.includes(change.role))
            this.#users.set(user.name, {
              ...user,
              roles: user.roles.filter((r) => r !== change.role),
            });
        }
        return true;
      case "roleGrant":
        this.#grant(change.role, change.permission);
        return true;
      case "roleRevoke": {
        const role = this.#roleOf(change.role);
        const kept = role.permissions.filter((p) => p.key !== change.key || p.end !== change.end);
        if (kept.length === role.permissions.length) throw new Refused("permission-not-granted");
        this.#roles.set(role.name, { ...role, permissions: kept });
        return true;
      }
    }
  }

  /** As in etcd, this does not increment the revision. */
  #enable(): false {
    if (this.#enabled) return false;
    if (!this.#users.has(ROOT)) throw new Refused("root-user-not-found");
    if (!this.isRoot(ROOT)) throw new Refused("root-role-not-found");
    this.#enabled = true;
    return false;
  }

  #grant(name: string, permission: Permission): void {
    const { start, end } = spanOfPermission(permission);
    if (end !== undefined && start >= end) throw new Refused("invalid-auth-management");
    const role = this.#roleOf(name);
    const others = role.permissions.filter(
      (p) => p.key !== permission.key || p.end !== permission.end,
    );
    const permissions = [...others, permission].sort((a, b) =>
      a.key === b.key ? (a.end < b.end ? -1 : 1) : a.key < b.key ? -1 : 1,
    );
    this.#roles.set(name, { ...role, permissions });
  }

  #userOf(name: string): User {
    const user = this.#users.get(name);
    if (!user) throw new Refused("user-not-found");
    return user;
  }

  #roleOf(name: string): Role {
    const role = this.#roles.get(name);
    if (!role) throw new Refused("role-not-found");
    return role;
  }

  #permissionsOf(name: string): UserPermissions {
    const cached = this.#permissionCache.get(name);
    if (cached) return cached;
    const user = this.#users.get(name);
    if (!user) throw new Refused("permission-denied");
    const permissions = user.roles.flatMap((role) => this.#roles.get(role)?.permissions ?? []);
    const ranges = (access: "read" | "write") =>
      new KeyRanges(
        permissions
          .filter((p) => p.access === access || p.access === "readwrite")
          .map(spanOfPermission),
      );
    const merged = {
      root: user.roles.includes(ROOT),
      read: ranges("read"),
      write: ranges("write"),
    };
    this.#permissionCache.set(name, merged);
    return merged;
  }
}
