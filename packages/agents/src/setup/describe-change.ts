import { diffArrays } from 'diff';
import type { Change } from './configuration-file.js';

/** The lines that differ. In a file of one line, the entries that do. Keys of Engram are hidden. */
export function describeChange(file: string, { before = '', after = '' }: Change): string {
  const isLong = [before, after].some((text) => text.trimEnd().includes('\n'));
  const pieces = (text: string) => (text === '' ? [] : text.trimEnd().split(isLong ? /\r?\n/ : /(?<=[,{}[\]])/));
  const lines = diffArrays(pieces(before), pieces(after))
    .filter(({ added, removed }) => added || removed)
    .flatMap(({ added, value }) => (isLong ? value : [value.join('')]).map((line) => `  ${added ? '+' : '-'} ${line}`));
  return [file, ...lines.map((line) => line.trimEnd().replace(/\bengram_\w{20,}/g, 'engram_…'))].join('\n');
}
