/** The keys of metadata that have a meaning. All others are the writer's own. */
export const metadataKeys = {
  /** Who wrote the memory. Tools for agents set it. */
  writtenBy: 'written_by',
  /** Where its content is from: a file, an address, a conversation. */
  source: 'source',
  /** The id of an earlier memory of the same space. Recalls leave that one out for as long as this one exists. */
  supersedes: 'engram.supersedes',
  /**
   * Beside `supersedes`: the ids of up to 50 versions before that one, latest first. Recalls leave them out too, so a chain of
   * corrections outlasts one of its links. Earlier releases would refuse a further key that begins with `engram.`.
   */
  earlierVersions: 'engram_earlier_versions',
  /** An RFC 3339 time at which a node forgets the memory. */
  expiresAt: 'engram.expires_at',
  /** The key under which the memory was put. */
  key: 'engram.key',
} as const;

/** Memories with this tag never expire. */
export const pinnedTag = 'pinned';
