/** What a person sees of a Markdown file besides its body: its name, its date, its status and its properties. */
import { basename, extname } from 'node:path';
import { shorten } from '@engram/kernel/internal/core';
import { isObject, isText, type Fields } from './entries.js';
import type { Note } from './markdown-notes.js';
import { readTime, type Time } from './times.js';

/** File names that say nothing about their notes. */
const usualNames = /^(memory|memories|claude|agents|gemini|readme|notes|index)(\.local)?$/i;

/** Properties that are shown in another way, or that only programs read. */
const notListed =
  /^(title|name|description|tags|categories|date|created(_at)?|(last|date)?[ _-]?(updated|modified|mod)([ _-]?at)?|u?u?id|slug|permalink|layout|css-?class(es)?|publish|draft|toc|weight|nav_order|sidebar_position|alwaysApply)$/i;

/** The block properties that Logseq hides. */
const bookkeeping =
  /^\s*(id|collapsed|heading|background-color|ls-type|(created|updated)-at|(hl|card|query)-[\w-]+|logseq\.[\w.-]+):: /;

/** The name of a file without its extension. Undefined for a name that says nothing. */
export function stemOf(source: string): string | undefined {
  const stem = basename(source, extname(source));
  return usualNames.test(stem) ? undefined : stem;
}

/** The name as it goes in front of a note. Undefined if the title has its words. */
export function subjectOf(stem: string, title = ''): string | undefined {
  // Notion appends an id, and Logseq escapes `/` and other signs.
  const subject = stem
    .replace(/ [\da-f]{32}$/, '')
    .replaceAll('___', '/')
    .replace(/%[23][\dA-F]/g, decodeURIComponent)
    .normalize();
  const known = wordsOf(title);
  return title !== '' && wordsOf(subject).every((word) => known.includes(word)) ? undefined : subject;
}

function wordsOf(text: string): readonly string[] {
  const plain = text.normalize('NFD').replace(/\p{M}|['’]/gu, '');
  return (plain.toLowerCase().match(/[\p{L}\d]+/gu) ?? []).map((word) => word.replace(/^0+(?=\d)/, ''));
}

/** The day in a name such as `2024-03-05 Standup`, `2021_03_15` or `20240305`. */
export function dayIn(stem: string): Time | undefined {
  const [, year, , month, day] = /(?<![\p{L}\d])((?:19|20)\d\d)([-_.]?)(\d\d)\2(\d\d)(?!\d)/u.exec(stem) ?? [];
  const time = readTime(`${year}-${month}-${day}`);
  return time.kind === 'time' ? time : undefined;
}

const dateLine =
  /^(?:[-*+>|] +)?[*_]{0,2}(?:decision )?date[*_]{0,2}(?: ?::?| +\|)[*_]{0,2}(.+)|^#{2,3} +date[ \t]*\n+(.+)/gim;
const headLinesMax = 20;

/** The date under the title of a decision record or of minutes. A file with several is a log, which has no single date. */
export function statedDateIn(body: string): string | undefined {
  const [only, other] = body.matchAll(dateLine);
  if (only === undefined || other !== undefined) return undefined;
  const above = body.slice(0, only.index).trimStart();
  if (above.split('\n').length > headLinesMax || /\n#+ (?!status\b)|```|~~~/i.test(above)) return undefined;
  return (
    (only[1] ?? only[2]!)
      .replace(/[*_`|[\]\\]|[<(].*/g, '')
      .trim()
      .replace(/\.$/, '') || undefined
  );
}

/** The property, or what a decision record says under "Status" once it has ceased to hold. */
export function statusOf(matter: Fields, notes: readonly Note[]): string | undefined {
  const given = Object.entries(matter).find(([key]) => key.toLowerCase() === 'status')?.[1];
  const stated = notes
    .filter(({ context }) => context.length <= 2)
    .map(({ context, text }) =>
      /^status$/i.test(context.at(-1) ?? '')
        ? text
        : context.length <= 1 && /^[*_]*status[*_]*::?[*_]* +(.+)/im.exec(text)?.[1],
    )
    .find(
      (text) => text && /^\W*(super[sc]eded|deprecated|rejected|obsolete|outdated|archived|withdrawn)\b/i.test(text),
    );
  const status = valueText(given) || stated;
  return status ? shorten(status.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').replace(/\s+/g, ' '), 80) : undefined;
}

/** Such as `owner: treasury team; aliases: frontdoor, gate`. Empty if there are none. */
export function propertiesText(matter: Fields): string {
  return pairsText(Object.entries(matter).filter(([key]) => !notListed.test(key)));
}

function pairsText(pairs: readonly (readonly [string, unknown])[]): string {
  const texts = pairs.map(([key, value]) => [key, valueText(value)]);
  return texts.flatMap(([key, text]) => (text === '' ? [] : [`${key}: ${text}`])).join('; ');
}

function valueText(value: unknown): string {
  if (Array.isArray(value)) return value.map(valueText).filter(isText).join(', ');
  if (isObject(value)) return pairsText(Object.entries(value));
  return isText(value) ? value.trim() : '';
}

/** `lines` has the number that each remaining line had, from 1. */
export function withoutBookkeeping(body: string): { readonly body: string; readonly lines?: readonly number[] } {
  if (!/:: |:LOGBOOK:/.test(body)) return { body };
  const all = body.split('\n');
  let isCode = false;
  const kept = all.flatMap((line, index) => {
    if (/^\s*(- )?(```|~~~)/.test(line)) isCode = !isCode;
    if (isCode) return { line, index };
    // A block may begin with a property. Its marker stays.
    const [, marker, rest = line] = /^(\s*-) (.*)/.exec(line) ?? [];
    if (!bookkeeping.test(rest) && !/^\s*(:LOGBOOK:|CLOCK: \[.*|:END:)$/.test(line)) return { line, index };
    return marker === undefined ? [] : { line: marker, index };
  });
  return { body: kept.map(({ line }) => line).join('\n'), lines: kept.map(({ index }) => index + 1) };
}

/** The innermost folders that say something, such as `services/billing`. */
export function folderLabelOf(folders: readonly string[]): string {
  const telling = folders.filter((name) => !/^(\..*|docs?|documentation|notes|memory|pages|src)$/i.test(name));
  return telling
    .slice(-3)
    .map((name) => subjectOf(name))
    .join('/');
}
