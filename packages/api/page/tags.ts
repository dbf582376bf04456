/** Tags as a field has them: with commas between them. */
export function tagsIn(text: string): string[] {
  const tags = text.split(',').map((tag) => tag.trim());
  return [...new Set(tags.filter(Boolean))];
}

/** Whether a field would give this tag back as it is. */
export const fitsField = (tag: string): boolean => tagsIn(tag)[0] === tag && !/[\r\n]/.test(tag);
