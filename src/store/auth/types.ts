// The types of etcd's authpb. Keys are strings with one code unit per byte (mvcc/key.ts).

/**
 * The user on whose behalf a command is proposed, and the auth revision at which it was
 * authenticated.
 */
export interface AuthInfo {
  /** Empty for an anonymous caller. */
  readonly user: string;
  /** 0 without a user. */
  readonly revision: number;
}

export const anonymous: AuthInfo = { user: "", revision: 0 };

export type Access = "read" | "write" | "readwrite";

export interface Permission {
  readonly access: Access;
  readonly key: string;
  /** The range end. An empty one selects only `key`, and "\0" all keys from `key` on. */
  readonly end: string;
}

export interface User {
  readonly name: string;
  /** The bcrypt hash; empty for a user that only certificates authenticate. */
  readonly password: string;
  readonly noPassword: boolean;
  /** Sorted. */
  readonly roles: readonly string[];
}

export interface Role {
  readonly name: string;
  /** Sorted by key. */
  readonly permissions: readonly Permission[];
}

/** The user and the role that may do everything. */
export const ROOT = "root";

export type AuthChange =
  | { do: "enable" }
  | { do: "disable" }
  /** Issues a simple token. The proposing member has already verified the user's password. */
  | { do: "authenticate"; user: string; token: string }
  | { do: "userAdd"; user: string; password: string; noPassword: boolean }
  | { do: "userDelete"; user: string }
  | { do: "userPassword"; user: string; password: string }
  | { do: "userGrant"; user: string; role: string }
  | { do: "userRevoke"; user: string; role: string }
  | { do: "roleAdd"; role: string }
  | { do: "roleDelete"; role: string }
  | { do: "roleGrant"; role: string; permission: Permission }
  | { do: "roleRevoke"; role: string; key: string; end: string };

/**
 * The auth state in a snapshot. Tokens are left out, because clients authenticate again when theirs
 * is rejected.
 */
export interface AuthDump {
  enabled: boolean;
  revision: number;
  users: User[];
  roles: Role[];
}
