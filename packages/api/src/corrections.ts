/** What a correction takes over from the memory that it corrects, so that the same filters find both, and erase both. */
import { metadataKeys, pinnedTag } from '@engram/memory/choices';

/** The keys of the application. The author, the source, the expiry and the link to an earlier version belong to one version. */
export function inheritedMetadata<Value>(metadata: Readonly<Record<string, Value>> = {}): Record<string, Value> {
  const { writtenBy, source } = metadataKeys;
  return Object.fromEntries(
    Object.entries(metadata).filter(([key]) => key !== writtenBy && key !== source && !key.startsWith('engram.')),
  );
}

/** A pin would keep a correction from expiring. */
export function inheritedTags(tags: readonly string[], expires: boolean): string[] {
  return tags.filter((tag) => !expires || tag !== pinnedTag);
}
