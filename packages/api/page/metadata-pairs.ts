import { ownMetadataOf, type Copy } from '@engram/agents/repeats/copies';

export interface Pair {
  readonly key: string;
  readonly text: string;
}

/** The writer's own metadata, without the columns that an import has also written into the text as `key: value`. */
export function metadataBeyondText(memory: Pick<Copy, 'content' | 'metadata'>): Pair[] {
  const details = `; ${memory.content.replace(/ \(/g, '; ')}; `;
  const isInText = (key: string, value: unknown): boolean => {
    const pair = `; ${key}: ${Array.isArray(value) ? value.join(', ') : String(value)}`.replace(/ \(/g, '; ');
    return details.includes(`${pair}; `) || details.endsWith(`${pair}); `);
  };
  return ownMetadataOf(memory)
    .filter(([key, value]) => !isInText(key, value))
    .map(([key, value]) => ({ key, text: typeof value === 'string' ? value : JSON.stringify(value) }));
}
