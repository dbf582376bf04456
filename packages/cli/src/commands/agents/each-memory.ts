import type { Wire } from '@engram/contract/wire';
import { exitCodes, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { ApiClient } from '@engram/contract/client/api-client';
import { everyMemory, spacesToRead } from '../memories/every-memory.js';
import { describeMissing } from '@engram/common/missing';

/** Visits the memories of one space, or of all. Reports what could not be read, and returns the exit code. */
export async function eachMemory(
  cli: Cli,
  client: ApiClient,
  space: string | undefined,
  visit: (memory: Wire<'Memory'>) => void | Promise<void>,
): Promise<number> {
  const list = (): Promise<Wire<'SpacesAnswer'>> => spacesToRead(client, space);
  const memories = everyMemory(cli, client, await list(), list);
  let next = await memories.next();
  for (; next.done !== true; next = await memories.next()) await visit(next.value);
  const { missing, spaces } = next.value;
  if (missing.length > 0)
    print(cli.stderr, `partial: there may be more spaces; not asked: ${describeMissing(missing)}`);
  for (const { space: name, reason } of spaces) print(cli.stderr, `partial: ${name} was not read in full: ${reason}`);
  return missing.length + spaces.length === 0 ? exitCodes.ok : exitCodes.partial;
}
