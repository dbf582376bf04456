/** Copies of the source files that pages link to, for a site that has no repository on the web to point at. */
import { posix } from 'node:path';

/** Web servers hide names that begin with a dot. */
function visiblePathOf(path: string): string {
  return `source/${path}`.replaceAll('/.', '/');
}

/** The suffix makes browsers show the file. Without it, they would take TypeScript for a video. */
export function copyPathOf(file: string): string {
  return `${visiblePathOf(file)}.txt`;
}

export function listingPathOf(directory: string): string {
  return `${visiblePathOf(directory)}/index.md`;
}

/** A page that links to the copy of each of these files. */
export function listingOf(directory: string, files: readonly string[]): string {
  const items = files.map((file) => `- [\`${posix.relative(directory, file)}\`](/${copyPathOf(file)})`);
  return [`# \`${directory}\``, '', ...items, ''].join('\n');
}
