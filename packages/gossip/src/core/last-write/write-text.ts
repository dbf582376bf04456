/**
 * A write is kept as the JSON text that is sent and hashed, so a key costs one string, and of two writes the later one is the
 * greater text.
 *
 * ```text
 * ["<stamp><writer>.<serial>",<deadline>,<value>]   a set; the deadline is in milliseconds since 1970, or 0
 * ["<stamp><writer>~"]                              a delete
 * ["<stamp><writer>~<kept from>"]                   a delete of the set with that stamp and writer, and of nothing later
 * ```
 *
 * The serial number of a set with a deadline begins with a zero, until the time of the map steps. A file of release 0.8.0 has
 * no such zero, so its sets follow no step. The text without the zero is the greater one, because these numbers begin at 1.
 */
import { notARecord } from '../map-trees.js';

/** A writer is one start of one process, and its name has this many digits in base 36. */
export const writerLength = 10;

/** A stamp is a hybrid timestamp in 16 hexadecimal digits, of which the first 12 are its milliseconds. */
const stampAt = 2;
const counterAt = stampAt + 12;
const writerAt = stampAt + 16;
const markAt = writerAt + writerLength;
const wellFormed = /^\["[0-7][\da-f]{15}[\da-z]{10}(?:\.[\da-z]{1,10}",(?:0|[1-9]\d{0,15}),.+|~\d{0,15}")\]$/s;

export function setText(stamp: string, writer: string, serial: number, deadline: number, json: string): string {
  return `["${stamp}${writer}.${deadline === 0 ? '' : '0'}${serial.toString(36)}",${deadline},${json}]`;
}

/** Whether no step has followed the set. Only then may its deadline be by the time of whoever sends it. */
export const isUnstepped = (text: string): boolean => text[markAt + 1] === '0' && text[markAt + 2] !== '"';

/**
 * The same set after a step of the time, with a deadline that is not before `endMs`. It wins over the original, and keeps its
 * place among the other writes.
 */
export function steppedText(text: string, endMs: number): string {
  const deadline = Math.min(Math.max(deadlineOf(text), endMs), Number.MAX_SAFE_INTEGER);
  const rest = `${writerOf(text)}.${serialOf(text).toString(36)}",${deadline},${jsonOf(text)}]`;
  const same = `["${stampOf(text)}${rest}`;
  if (same >= text) return same;
  const nextStamp = BigInt(`0x${stampOf(text)}`) + 1n;
  return `["${nextStamp.toString(16).padStart(16, '0')}${rest}`;
}

export const deleteText = (stamp: string, writer: string): string => `["${stamp}${writer}~"]`;

/** A tombstone that wins over this set, and loses to every later write. */
export const tombstoneFor = (text: string, keptFromMs: number): string => `${text.slice(0, markAt)}~${keptFromMs}"]`;

/** Checks all but the JSON of the value. */
export function checkWrite(text: string): void {
  if (!wellFormed.test(text)) throw notARecord(text);
}

export const isDelete = (text: string): boolean => text[markAt] === '~';

export const stampOf = (text: string): string => text.slice(stampAt, writerAt);

export const stampMsOf = (text: string): number => Number.parseInt(text.slice(stampAt, counterAt), 16);

export const writerOf = (text: string): string => text.slice(writerAt, markAt);

const idEnd = (text: string): number => text.indexOf('"', markAt);

export const serialOf = (text: string): number => Number.parseInt(text.slice(markAt + 1, idEnd(text)), 36);

/** Whether both are one set with a deadline, of which one may be postponed. */
export function isSameSet(a: string, b: string): boolean {
  if (isDelete(a) || isDelete(b) || deadlineOf(a) === 0 || deadlineOf(b) === 0) return false;
  return writerOf(a) === writerOf(b) && serialOf(a) === serialOf(b);
}

/** 0 for a set without a deadline. */
export function deadlineOf(text: string): number {
  const at = idEnd(text) + 2;
  return text[at] === '0' ? 0 : Number(text.slice(at, text.indexOf(',', at)));
}

export const jsonOf = (text: string): string => text.slice(text.indexOf(',', idEnd(text) + 2) + 1, -1);

/** A tombstone or an expired set is dropped when the horizon has reached this time. */
export function keptFromMs(text: string): number {
  return isDelete(text) && text[markAt + 1] !== '"' ? Number(text.slice(markAt + 1, -2)) : stampMsOf(text);
}
