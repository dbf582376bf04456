import { textStart } from '@engram/kernel/internal/core';
import { isText } from './entries.js';

/** A longer text is split. Recall then finds each of its words, and returns the part that has it. */
const charactersMax = 8_000;

/** Cuts after a line, or else after a sentence or a word. */
export function* split(text: string): Generator<string> {
  let rest = text;
  while (rest.length > charactersMax) {
    const start = textStart(rest, charactersMax);
    const ends = ['\n', '. ', '。', ' '].map((end) => start.lastIndexOf(end) + 1);
    const cut = ends.find((end) => end > charactersMax / 2) ?? start.length;
    if (isText(rest.slice(0, cut))) yield rest.slice(0, cut).trimEnd();
    rest = rest.slice(cut);
  }
  if (isText(rest)) yield rest;
}
