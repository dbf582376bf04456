import { textStart } from '@engram/kernel/internal/core';
import Table from 'cli-table3';
import { coloured, styled, turns, type Terminal } from './terminal.js';

/** A table for people, without colours, so that it reads the same in a log. Callers shorten cells to the window. */
export function renderTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const table = new Table({ head: [...head], style: { head: [], border: [], compact: true } });
  for (const row of rows) table.push(row.map(withoutTurns));
  return table.toString();
}

const anyTurn = new RegExp(`[${turns}]`, 'g');

/** Replaces characters that change the writing direction with their code points. */
export function withoutTurns(text: string): string {
  return text.replace(anyTurn, (character) => `\\u{${character.charCodeAt(0).toString(16)}}`);
}

/** Text as one line without control characters, shortened to `width` characters. */
export function oneLine(text: string, width: number): string {
  const flat = withoutTurns(text)
    .replace(/[\s\u0000-\u001f\u007f-\u009f]+/gu, ' ')
    .trim();
  const characters = [...flat];
  if (characters.length <= width) return flat;
  return `${textStart(flat, characters.slice(0, Math.max(1, width - 1)).join('').length)}…`;
}

export function healthWord(cli: Terminal, word: string): string {
  if (!coloured(cli.stdout, cli.env)) return word;
  const colour = word === 'healthy' ? 'green' : word === 'degraded' ? 'yellow' : 'red';
  return styled(colour, word);
}

/** `1.4 MiB`: rounded for people, not meant to be parsed. */
export function readableBytes(bytes: number): string {
  let value = bytes;
  for (const unit of ['B', 'KiB', 'MiB', 'GiB']) {
    if (value < 1_024) return `${unit === 'B' ? value : value.toFixed(1)} ${unit}`;
    value /= 1_024;
  }
  return `${value.toFixed(1)} TiB`;
}

/** `3d 4h`, `12m 5s`: the largest unit and the one after it, unless that is zero. */
export function readableDuration(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  const parts = [
    [Math.floor(seconds / 86_400), 'd'],
    [Math.floor(seconds / 3_600) % 24, 'h'],
    [Math.floor(seconds / 60) % 60, 'm'],
    [seconds % 60, 's'],
  ] as const;
  const first = parts.findIndex(([count]) => count > 0);
  return first === -1
    ? '0s'
    : parts
        .slice(first, first + 2)
        .filter(([count], i) => i === 0 || count > 0)
        .map(([count, unit]) => `${count}${unit}`)
        .join(' ');
}
