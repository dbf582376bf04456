/** Moves facts from one project to another. Release 0.4.0 filed a correction under the project of what it corrected. */
import { metadataKeys } from '@engram/memory/internal/choices';
import { movedIdOf, withDerivedMemories } from '@engram/agents/derived-memories';
import type { Wire } from '@engram/contract/wire';
import { factsOf, nextGenerationOf, originKeys, projectMetadata, type Project } from '@engram/agents/origins';
import type { Cli } from '../cli.js';
import type { ApiClient } from '@engram/contract/client/api-client';
import { eachWithPrefix } from '@engram/import/prefix-list';
import { Tombstones } from '@engram/import/tombstones';
import { readsWith } from '@engram/contract/client/node-search';

const chainKeys: readonly string[] = [metadataKeys.supersedes, metadataKeys.earlierVersions, originKeys.firstVersion];

/**
 * All are stored before any is forgotten, under ids that a repetition finds. What they have corrected counts again.
 *
 * @returns how many exchanges could not follow their facts, and were forgotten
 */
export async function takeFacts(
  cli: Cli,
  client: ApiClient,
  named: readonly Wire<'Memory'>[],
  project: Project,
): Promise<number> {
  const facts = await withDerivedVersions(client, named);
  const newIds = new Map<unknown, string>(facts.map(({ id }) => [id, movedIdOf(id)]));
  for (const { id, memory_space, content, tags, when, confidence, metadata: before = {} } of facts) {
    // Superseding the version of a key puts that key.
    const older = metadataKeys.key in before ? id : newIds.get(before[metadataKeys.supersedes]);
    const metadata = {
      ...Object.fromEntries(
        Object.entries(before).filter(([key]) => !chainKeys.includes(key) && key !== originKeys.owner),
      ),
      ...projectMetadata(project),
      ...(older !== undefined && { [metadataKeys.supersedes]: older }),
    };
    await client.store({ id: newIds.get(id)!, memory_space, content, tags, when, confidence, metadata }, {});
  }
  for (const space of new Set(facts.map((fact) => fact.memory_space)))
    await relinkExchanges(cli, client, space, newIds);
  let exchanges = 0;
  for (const { id, memory_space: space, metadata = {} } of facts)
    if (!(metadataKeys.key in metadata)) exchanges += await client.forget(id, space);
  return exchanges;
}

/** A repeat or a pin that stayed behind would count again. */
async function withDerivedVersions(client: ApiClient, facts: readonly Wire<'Memory'>[]): Promise<Wire<'Memory'>[]> {
  const versions = new Map(facts.map((fact) => [`${fact.memory_space}/${fact.id}`, fact]));
  for (const { id, memory_space: space } of facts) {
    for (const version of await withDerivedMemories(readsWith(client, space), id)) {
      const key = `${space}/${version.id}`;
      if (!versions.has(key)) versions.set(key, await client.get(version.id, space));
    }
  }
  return [...versions.values()];
}

/** A node would forget them with the earlier ids. So each is replaced by its next generation, as an import does it. */
async function relinkExchanges(
  cli: Cli,
  client: ApiClient,
  space: string,
  newIds: ReadonlyMap<unknown, string>,
): Promise<void> {
  const exchanges: Wire<'ListedMemory'>[] = [];
  await eachWithPrefix(client, { space, prefix: 'turn.' }, (memory) => {
    // Under a new id, a corrected exchange would count again.
    if (memory.superseded !== true && factsOf(memory).some((link) => newIds.has(link))) exchanges.push(memory);
  });
  const tombstones = new Tombstones(cli, client, space, false);
  for (const exchange of exchanges) {
    const { id, content, tags, when, confidence } = exchange;
    const next = nextGenerationOf(id);
    const metadata = {
      ...exchange.metadata,
      [originKeys.facts]: factsOf(exchange).map((link) => newIds.get(link) ?? link),
    };
    await client.store({ id: next, memory_space: space, content, tags, when, confidence, metadata }, {});
    await tombstones.remove([id]);
  }
}
