import { EngramError, type SpaceId } from '@engram/kernel';
import { permissions, roleNames, roles, rolesWith, type Permission, type Role } from '@engram/contract/roles';
import { namesSpace, type SpacePattern } from './space-pattern.js';

/** Who sent a request, and what the key allows. */
export class Client {
  /** Id of the key. */
  readonly id: string;
  /** Name of the key. */
  readonly name: string;
  readonly roles: readonly Role[];
  readonly spaces: readonly SpacePattern[];

  constructor({ id, name, roles: given, spaces }: Pick<Client, 'id' | 'name' | 'roles' | 'spaces'>) {
    this.id = id;
    this.name = name;
    this.roles = given;
    this.spaces = spaces;
  }

  /** Reads what another node has written with `toString`. @throws EngramError `invalid_argument` */
  static parse(text: string): Client {
    try {
      const [id, name, given, spaces] = JSON.parse(text) as [string, string, readonly string[], readonly string[]];
      // A role that only the other node knows allows nothing here.
      return new Client({ id, name, roles: roleNames.filter((role) => given.includes(role)), spaces: [...spaces] });
    } catch (cause) {
      throw new EngramError(
        'invalid_argument',
        'Another node forwarded a client identity that this node cannot parse.',
        {
          hint: 'Run compatible versions of Engram on both nodes.',
          cause,
        },
      );
    }
  }

  /** For the node that a request is forwarded to. */
  toString(): string {
    return JSON.stringify([this.id, this.name, this.roles, this.spaces]);
  }

  may(permission: Permission): boolean {
    if (permission === 'keys' && this.id === '') return false;
    return this.roles.some((role) => (roles[role] as readonly Permission[]).includes(permission));
  }

  /** Whether the key concerns a space at all. */
  knows(space: SpaceId): boolean {
    return namesSpace(this.spaces, space);
  }

  /** Whether it may know that a space exists. An operator moves all of them, and reads none. */
  sees(space: SpaceId): boolean {
    return this.knows(space) || this.may('operate');
  }

  /** @throws EngramError `forbidden` */
  mustBeAllowed(permission: Permission): void {
    if (this.may(permission)) return;
    if (this.id === '')
      throw new EngramError('forbidden', 'Managing keys requires a key, even if other requests do not.', {
        hint: 'On the machine of the node, add --data-dir.',
      });
    throw new EngramError(
      'forbidden',
      `The key ${this.name} (${this.id}) may not ${permissions[permission]}: it has the role ${this.roles.join(', ') || 'none'}.`,
      { hint: `Use a key with the role ${rolesWith(permission).join(' or ')}.` },
    );
  }
}
