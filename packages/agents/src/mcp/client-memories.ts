import { EngramClient, type EngramClientOptions } from '@engram/client';
import { withView } from '../owners.js';
import { rememberOnce } from '../remember-once.js';
import type { ToolMemories } from './tool-call.js';

/** The memories of a node in another process, as the tools of agents call them. */
export function clientMemories(given: EngramClientOptions): ToolMemories {
  const options = withView('own', given);
  const client = new EngramClient(options);
  return {
    remember: rememberOnce(client, options),
    recall: (cue, where) => client.recall(cue, where),
    list: (where) => client.list(where),
    get: (id, where) => client.get(id, where),
    history: (id, where) => client.history(id, where),
    forget: (id, where) => client.forget(id, where),
  };
}
