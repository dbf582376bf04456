import { framesOf, neededFrames } from '@engram/backup/contents';
import { readPart, type RestorePlan } from '@engram/backup/copies';
import { operationsOfChunk } from '@engram/engine/internal/node';
import type { Operation } from '@engram/memory';

const groupBytes = 2 ** 20;

/** What a restore writes, in order and chunk by chunk. */
export async function* operationsOf({ sources }: Pick<RestorePlan, 'sources'>): AsyncGenerator<readonly Operation[]> {
  for (const { files, manifest, needs } of sources)
    for (const part of manifest.parts)
      for await (const frames of readPart(files, part, groupBytes))
        for (const chunk of framesOf(needs ? neededFrames(frames, needs) : frames)) yield operationsOfChunk(chunk);
}
