/** A fact may end in words that a request which needs it would contain. They are in its text, so every recall finds them. */
export const taskWordsLabel = 'Matters for:';

/** Some models put it on the line of the fact, in bold, or in a list. */
const label = String.raw`(?:[-*] )?\**${taskWordsLabel.slice(0, -1)}\**:\**`;
/** A further sentence makes the whole line part of the statement. */
const words = String.raw`(?:(?![.!?] |[。！？].)[^\n])+|(?:\r?\n[-*] [^\r\n.!?。]+)+`;
const ending = new RegExp(String.raw`(?<=\n|[.!?;。] |。)${label}(${words})$`, 'i');
/** A longer ending is no list of a few words. */
const charactersMax = 300;

function endingOf(content: string): RegExpExecArray | null {
  const end = content.trimEnd().slice(-charactersMax);
  // The label has a colon, which is much quicker to find.
  return end.includes(':') ? ending.exec(end) : null;
}

/** The text without these words. */
export function statementOf(content: string): string {
  const line = endingOf(content)?.[0];
  return (line && content.trimEnd().slice(0, -line.length).trimEnd()) || content;
}

/** These words without their label. Empty if there are none. */
export const taskWordsOf = (content: string): string => (hasTaskWords(content) ? endingOf(content)![1]!.trim() : '');

export const hasTaskWords = (content: string): boolean => statementOf(content) !== content;
