/**
 * Returns a string that does not share memory with the text it was cut from. Engines represent a long substring as a
 * reference to its text, so a stored word would keep the whole text in memory; joining the characters makes a new
 * string. Shorter substrings (below 13 characters) are copied by the engine.
 */
export function ownCopy(text: string): string {
  return text.length < 13 ? text : text.split('').join('');
}
