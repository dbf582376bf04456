/** The directory of the archive of the log, in that of the backups. */
export const archiveName = 'archive';

/** The file that says up to when nothing has changed. */
export const untilName = 'until.json';

/** How many parts of an archive can be under way when a backup is taken: one for each node that archives. */
export const incrementsAtOnce = 4;

/**
 * The parts of an archive that can have something later than a backup. An id says when its part was begun, so a part of before the backup
 * can end after it.
 *
 * @param ids All parts, the oldest first.
 */
export function incrementsSince(
  ids: readonly string[],
  { taken_at }: { readonly taken_at: string },
): readonly string[] {
  const second = taken_at.replace(/[-:]|\.\d+/g, '');
  const later = ids.findIndex((id) => id > second);
  return ids.slice(Math.max(0, (later < 0 ? ids.length : later) - incrementsAtOnce));
}

/** Nothing was written between two moments. Both are ISO texts. */
export interface QuietTime {
  readonly after: string;
  readonly until: string;
}
