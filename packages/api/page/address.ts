/**
 * What the user has chosen. It is kept in the address and nowhere else, as in `#memories?space=family&q=cats`, so that a reload, Back
 * and a shared link work. Browsers send this part to no server.
 */
import { signal } from '@preact/signals';

/** The filters that a user types. */
export const filterNames = ['tag', 'memory_key', 'author', 'from', 'until', 'where'] as const;
export type FilterName = (typeof filterNames)[number];

/** `after` and `spaces_after` are the cursors of a page. `limit` is how far "Show more" has gone. */
const names = ['space', 'q', 'project', ...filterNames, 'order', 'after', 'limit', 'spaces_after'] as const;

/** What is not chosen is empty. */
export type Choice = Readonly<Record<(typeof names)[number], string>> & { readonly view: 'memories' | 'cluster' };

export const choice = signal(choiceOf(location.hash));

/** Without a cursor among the changes, the list begins at its start. */
export function choose(changes: Partial<Choice>, entry: 'new' | 'same' = 'new'): void {
  const address = addressOf({ ...choice.value, after: '', limit: '', ...changes });
  if (address === addressOf(choice.value)) return;
  if (entry === 'new') history.pushState(null, '', address);
  else history.replaceState(null, '', address);
  choice.value = choiceOf(address);
}

/** Reads an address that came from outside. Whatever else it has, such as a key, is removed from it. */
export function followAddress(): void {
  choice.value = choiceOf(location.hash);
  if (location.hash !== '') history.replaceState(null, '', addressOf(choice.value));
}

export function addressOf(chosen: Choice): string {
  const fields = new URLSearchParams(names.filter((name) => chosen[name] !== '').map((name) => [name, chosen[name]]));
  return fields.size > 0 ? `#${chosen.view}?${fields}` : `#${chosen.view}`;
}

function choiceOf(hash: string): Choice {
  const [view, ...query] = hash.split('?');
  const given = new URLSearchParams(query.join('?'));
  const fields = Object.fromEntries(names.map((name) => [name, given.get(name) ?? '']));
  return { ...fields, view: view === '#cluster' ? 'cluster' : 'memories' } as Choice;
}
