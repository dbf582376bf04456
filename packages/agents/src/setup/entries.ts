/** What Engram owns in the configuration of a client, in any file format: its server, and its hooks. */
import { isDeepStrictEqual } from 'node:util';
import { isOwnHook, serverOptions, type HookEvent } from './own-commands.js';
import { isTable, valueAt, type Path, type Syntax, type Table } from './syntax.js';

export interface Entry {
  add(syntax: Syntax, text: string): string;
  remove(syntax: Syntax, text: string): string;
  /** Deletes from parsed settings all that `add` or `remove` may change. */
  strip(settings: Table, removes: boolean): void;
  /** The options that the server has in these settings. */
  options?(settings: Table): readonly string[] | undefined;
  /** Whether this is the hook for the event, and these settings have it. */
  isHookIn?(settings: Table, event: HookEvent): boolean;
}

/** The keys that say how a client reaches a server. All others are the user's. */
const startKeys = ['type', 'command', 'args', 'url'];
/** Clients refuse these keys for a server that they start. */
const httpKeys = ['headers', 'http_headers', 'env_http_headers', 'bearer_token_env_var', 'oauth'];
const hookKeys = ['command', 'args'];
/** Releases up to 0.3.0 wrote it. Any other is the user's choice. */
const earlierMatcher = 'startup|clear';

/**
 * The server called `engram`. Servers with other names are the user's, whatever they start.
 *
 * @param servers Where the client has its servers.
 * @param wanted Undefined if there shall be none.
 */
export function serverEntry(servers: Path, wanted: Table | undefined): Entry {
  const path = [...servers, 'engram'];
  const options = (settings: Table) => serverOptions(valueAt(settings, path));
  const keys = [...startKeys, ...httpKeys];
  return {
    options,
    add(syntax, text) {
      if (wanted === undefined) return this.remove(syntax, text);
      const settings = syntax.read(text);
      requireObjects(settings, servers);
      if (valueAt(settings, path) === undefined) return syntax.set(text, path, wanted);
      // Its configuration may contain secrets, so it is not shown.
      if (!options(settings)) throw new SyntaxError(`${path.join('.')} is there already, and starts another program`);
      const { type } = valueAt(settings, path) as Table;
      return update(syntax, text, path, keys, { ...(type === 'stdio' && { type }), ...wanted });
    },
    remove: (syntax, text) => (options(syntax.read(text)) ? syntax.remove(text, path) : text),
    strip(settings, removes) {
      if (options(settings)) {
        const server = valueAt(settings, path) as Table;
        const all = removes || wanted === undefined;
        for (const key of all ? Object.keys(server) : keys) delete server[key];
        // What a new server gets besides.
        for (const key in wanted) if (isDeepStrictEqual(server[key], wanted[key])) delete server[key];
        prune(settings, path);
      }
      prune(settings, servers);
    },
  };
}

/**
 * The hook that runs `engram remind`, or `engram capture`.
 *
 * @param list Where the client has the hooks of the event, or groups of them.
 * @param wanted Undefined if there shall be none.
 * @param group The settings of a new group, for clients that have groups.
 */
export function hookEntry(list: Path, wanted: Table | undefined, group?: Table, on: HookEvent = 'session'): Entry {
  const removeFrom = (syntax: Syntax, text: string, first: number): string => {
    const settings = syntax.read(text);
    const path = ownHooks(settings, list, on).slice(first).at(-1);
    return path ? removeFrom(syntax, syntax.remove(text, withGroup(settings, list, path)), first) : text;
  };
  return {
    isHookIn: (settings, event) => on === event && ownHooks(settings, list, on).length > 0,
    add(syntax, text) {
      if (wanted === undefined) return this.remove(syntax, text);
      const settings = syntax.read(text);
      requireObjects(settings, list.slice(0, -1));
      const items = valueAt(settings, list);
      if (items !== undefined && !Array.isArray(items)) throw new SyntaxError(`${list.join('.')} is not an array`);
      const [first] = ownHooks(settings, list, on);
      const append = (to: string, hook: Table) => syntax.append(to, list, group ? { ...group, hooks: [hook] } : hook);
      if (first === undefined) return append(text, wanted);
      const updated = update(syntax, removeFrom(syntax, text, 1), first, hookKeys, wanted);
      const matcher = [...first.slice(0, -2), 'matcher'];
      if (group?.['matcher'] === undefined || valueAt(settings, matcher) !== earlierMatcher) return updated;
      const now = syntax.read(updated);
      // The user's own hooks in the group keep their events.
      return withGroup(now, list, first) === first
        ? append(syntax.remove(updated, first), valueAt(now, first) as Table)
        : syntax.set(updated, matcher, group['matcher']);
    },
    remove: (syntax, text) => removeFrom(syntax, text, 0),
    strip(settings) {
      for (const hook of ownHooks(settings, list, on).reverse()) {
        const path = withGroup(settings, list, hook);
        (valueAt(settings, path.slice(0, -1)) as unknown[]).splice(path.at(-1) as number, 1);
      }
      prune(settings, list);
    },
  };
}

/** Gives these keys of an object the wanted values, and removes those of them that are not wanted. */
function update(syntax: Syntax, text: string, path: Path, keys: readonly string[], wanted: Table): string {
  const present = valueAt(syntax.read(text), path) as Table;
  const differing = keys.filter((key) => !isDeepStrictEqual(present[key], wanted[key]));
  let changed = text;
  // In this order the object is never empty.
  for (const key of differing) if (key in wanted) changed = syntax.set(changed, [...path, key], wanted[key]);
  for (const key of differing) if (!(key in wanted)) changed = syntax.remove(changed, [...path, key]);
  return changed;
}

function ownHooks(settings: Table, list: Path, on: HookEvent): Path[] {
  const items = valueAt(settings, list);
  if (!Array.isArray(items)) return [];
  return items.flatMap((item, at) =>
    isOwnHook(item, on) ? [[...list, at]] : ownHooks(settings, [...list, at, 'hooks'], on),
  );
}

/** The path of the group if the hook is alone in one, or else that of the hook. */
function withGroup(settings: Table, list: Path, hook: Path): Path {
  const isAlone = hook.length > list.length + 1 && (valueAt(settings, hook.slice(0, -1)) as unknown[]).length === 1;
  return isAlone ? hook.slice(0, -2) : hook;
}

function requireObjects(settings: Table, path: Path): void {
  for (let length = 1; length <= path.length; length++) {
    const value = valueAt(settings, path.slice(0, length));
    if (value !== undefined && !isTable(value))
      throw new SyntaxError(`${path.slice(0, length).join('.')} is not an object`);
  }
}

/** An empty object or array on the path means the same as none. */
function prune(settings: Table, path: Path): void {
  for (let length = path.length; length > 0; length--) {
    const value = valueAt(settings, path.slice(0, length));
    if ((isTable(value) || Array.isArray(value)) && Object.keys(value).length === 0)
      delete (valueAt(settings, path.slice(0, length - 1)) as Table)[path[length - 1]!];
  }
}
