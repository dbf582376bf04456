/** Tells an export of ChatGPT or Claude from the start of its text, which may end inside the first conversation. */

/** Such as `conversations-003.json`, or `conversations (1).json` of a second download. */
export const chatExportName = /^conversations([-_ ]\(?\d+\)?)?\.json$/;

/** A string that may be a key or be cut off, or a brace. */
const token = /"([^"\\]*(?:\\.[^"\\]*)*)"?\s*(:)?|[{}]/g;
/** The keys that decide are no deeper. */
const depthMax = 5;

/** The keys must be those of the conversations: a memory may have the same ones in its metadata. */
export function isChatExport(head: string): boolean {
  if (!/"(mapping|chat_messages)"\s*:/.test(head) || !/^\s*(```\w*\n\s*|\/\/.*\n\s*)?[[{]/.test(head)) return false;
  const paths = pathsIn(head);
  if (paths.has('content')) return false;
  return (
    paths.has('mapping/*/message/author') ||
    (paths.has('mapping') && paths.has('current_node')) ||
    paths.has('chat_messages/sender=human') ||
    (paths.has('chat_messages/sender=assistant') && paths.has('chat_messages/uuid')) ||
    (paths.has('chat_messages') && paths.has('uuid') && paths.has('account/uuid'))
  );
}

/** Without the indexes of arrays. */
function pathsIn(head: string): Set<string> {
  const paths = new Set<string>();
  const keys: string[] = [];
  for (const [whole, text = '', colon] of head.matchAll(token)) {
    if (whole === '{') keys.push('');
    else if (whole === '}') keys.pop();
    else if (keys.length === 0 || keys.length > depthMax) continue;
    else if (colon !== undefined) {
      keys[keys.length - 1] = keys.at(-2) === 'mapping' ? '*' : text.slice(0, 32);
      paths.add(pathOf(keys));
    } else if (keys.at(-1) === 'sender') paths.add(`${pathOf(keys)}=${text}`);
  }
  return paths;
}

function pathOf(keys: readonly string[]): string {
  return keys.join('/').replace(/^conversations\//, '');
}
