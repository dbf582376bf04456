/** A fact may end in words that a request which needs it would contain. They are in its text, so every recall finds them. */
export const taskWordsLabel = 'Matters for:';

/** Some models put it on the line of the fact. */
const ending = new RegExp(`(?<=\\n|[.!?;。] )${taskWordsLabel}[^\\n]+$`);
/** A longer ending is no list of a few words. */
const charactersMax = 300;

/** The text without these words. */
export function statementOf(content: string): string {
  const text = content.trimEnd();
  const words = ending.exec(text.slice(-charactersMax))?.[0];
  return (words && text.slice(0, -words.length).trimEnd()) || content;
}

export const hasTaskWords = (content: string): boolean => statementOf(content) !== content;
