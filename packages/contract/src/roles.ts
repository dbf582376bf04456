/** What a key may be allowed to do. `read`, `write` and `manage` concern the spaces that the key names. */
export const permissions = {
  describe: 'see which spaces there are, and how large they are',
  read: 'read memories and recall them',
  write: 'store and forget memories',
  manage: 'set the policy of a space, resolve its conflicts, and delete it',
  monitor: 'read node and cluster status, and metrics',
  operate: 'change the cluster, stop nodes, make and restore backups, and see the configuration and all spaces',
  keys: 'create, list, rotate and revoke keys',
} as const;
/** One of `permissions`. */
export type Permission = keyof typeof permissions;

/** What each role allows. A key has one or more roles, and nothing else is allowed to it. */
export const roles = {
  reader: ['describe', 'read'],
  writer: ['describe', 'read', 'write'],
  admin: ['describe', 'read', 'write', 'manage'],
  monitor: ['monitor'],
  operator: ['describe', 'monitor', 'operate', 'keys'],
} as const satisfies Record<string, readonly Permission[]>;
/** One of `roles`. */
export type Role = keyof typeof roles;

export const roleNames = Object.keys(roles) as readonly Role[];

const ofSpaces: ReadonlySet<Permission> = new Set(['read', 'write', 'manage']);

/** Whether a role concerns the memories of spaces, so that a key with it must name some. */
export function concernsSpaces(role: Role): boolean {
  return roles[role].some((permission) => ofSpaces.has(permission));
}

/** The roles that allow something, for error messages. */
export function rolesWith(permission: Permission): readonly Role[] {
  return roleNames.filter((role) => (roles[role] as readonly Permission[]).includes(permission));
}
