/** Moves facts from one project to another. Release 0.4.0 filed a correction under the project of what it corrected. */
import { metadataKeys } from '@engram/memory/choices';
import type { Wire } from '@engram/api/http/types';
import { originKeys, projectMetadata, type Project } from '@engram/api/origins';
import type { ApiClient } from '../connection/api-client.js';
import { digest } from '../import/ids.js';

const chainKeys: readonly string[] = [metadataKeys.supersedes, metadataKeys.earlierVersions, originKeys.firstVersion];

/** All are stored before any is forgotten, under ids that a repetition finds. What they have corrected counts again. */
export async function takeFacts(client: ApiClient, facts: readonly Wire<'Memory'>[], project: Project): Promise<void> {
  const newIds = new Map<unknown, string>(facts.map(({ id }) => [id, `moved-${digest([id, project.ids[0]], 24)}`]));
  for (const { id, memory_space, content, tags, when, confidence, metadata: before = {} } of facts) {
    const older = newIds.get(before[metadataKeys.supersedes]);
    const metadata = {
      ...Object.fromEntries(Object.entries(before).filter(([key]) => !chainKeys.includes(key))),
      ...projectMetadata(project),
      ...(older !== undefined && { [metadataKeys.supersedes]: older }),
    };
    await client.store({ id: newIds.get(id)!, memory_space, content, tags, when, confidence, metadata }, {});
  }
  for (const { id, memory_space: space } of facts) await client.forget(id, space);
}
