import { metadataKeys } from '@engram/memory/internal/choices';
import { earlierVersionsOf } from '../corrections.js';
import type { Project } from '../origins.js';
import { copiesOf } from '../repeats/lookalikes.js';
import { relationOf } from '../repeats/projects.js';
import { unlessBug, type Hit, type Search } from '../repeats/search.js';

/** Each costs a recall. */
const checkedMax = 3;

/**
 * Puts a project's correction ahead of a personal memory with the corrected text. That has the words
 * of the old question, so it may match far better, and the agent would read the value that it has corrected first.
 */
export async function correctionsFirst<Each extends Hit>(
  hits: readonly Each[],
  search: Search,
  project: Project | undefined,
): Promise<Each[]> {
  const ordered = [...hits];
  if (project === undefined) return ordered;
  const isOwnCorrection = ({ memory }: Hit): boolean =>
    memory.metadata?.[metadataKeys.supersedes] !== undefined && relationOf(memory, project) === 'own';
  const isPersonal = ({ memory }: Hit): boolean => relationOf(memory, project) === 'personal';
  for (const general of hits.filter(isPersonal).slice(0, checkedMax)) {
    const behind = ordered.slice(ordered.indexOf(general)).filter(isOwnCorrection);
    if (behind.length === 0) break;
    const copies = (await copiesOf(search, general.memory.content).catch(unlessBug)) ?? [];
    const correction = behind.find(({ memory }) =>
      copies.some(({ id }) => earlierVersionsOf(memory.metadata).includes(id)),
    );
    if (correction === undefined) continue;
    ordered.splice(ordered.indexOf(correction), 1);
    ordered.splice(ordered.indexOf(general), 0, correction);
  }
  return ordered;
}
