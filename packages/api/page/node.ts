/** The node that served this page, and the key with which it is asked. */
import { EngramClient, EngramError, type EngramClientOptions } from '@engram/client';
import type { Wire } from '@engram/contract/wire';
import { withView } from '@engram/agents/owners';
import { rememberOnce, type RememberOnce } from '@engram/agents/remember-once';
import type { MemoryReads } from '@engram/agents/repeats/search';

const keyName = 'engram-key';

/** The key that was typed in. It is gone when the tab is closed. */
export function storedKey(): string | undefined {
  return sessionStorage.getItem(keyName) ?? undefined;
}

/** Without a key, forgets the one that was typed in. */
export function storeKey(key?: string): void {
  if (key === undefined) sessionStorage.removeItem(keyName);
  else sessionStorage.setItem(keyName, key);
  memory = newClient();
}

/**
 * The address that `engram page` prints has a token, which stands for a key. Keys themselves are never taken from an address. Returns
 * whether there was one.
 */
export function takeKey(): boolean {
  const token = /^#key=(page_\w+)$/.exec(location.hash)?.[1];
  if (token === undefined) return false;
  storeKey(token);
  history.replaceState(null, '', '#');
  return true;
}

/** Whether `engram page` serves this page, and nothing but it. */
export function hasToken(): boolean {
  return storedKey()?.startsWith('page_') === true;
}

/** The calls about memories. */
export let memory = newClient();

function newClient(): EngramClient {
  return new EngramClient(clientOptions());
}

function clientOptions(): EngramClientOptions {
  return withView('shown', { url: location.origin, key: storedKey() });
}

export const remember: RememberOnce = (content, details) => rememberOnce(memory, clientOptions())(content, details);

export function readsOf(space: string): MemoryReads {
  return {
    get: (id) => memory.get(id, { space }),
    search: (cue, limit) => memory.recall(cue, { space, limit }),
  };
}

const askMs = 10_000;

/** Asks for what the client has no call for. Rejects with an EngramError. */
export async function ask<Answer>(path: string, init: RequestInit = {}): Promise<Answer> {
  const key = storedKey();
  const headers = { ...(key !== undefined && { authorization: `Bearer ${key}` }), ...init.headers };
  const late = AbortSignal.timeout(askMs);
  const signal = init.signal ? AbortSignal.any([init.signal, late]) : late;
  let answer: Answer & Partial<Wire<'ErrorAnswer'>>;
  try {
    const response = await fetch(path, { ...init, headers, signal });
    // Where a node is gone, a proxy responds with a page of its own.
    answer = (await response.json()) as typeof answer;
    if (response.ok) return answer;
  } catch (cause) {
    throw noResponse(cause);
  }
  if (answer.error?.code === undefined) throw noResponse(answer);
  const { code, message, hint } = answer.error;
  throw new EngramError(code, message, { hint });
}

const noResponse = (cause: unknown): EngramError =>
  new EngramError('unavailable', 'no node responds', { hint: 'Try again.', cause });
