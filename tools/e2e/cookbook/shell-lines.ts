/** The shell commands that correspond to the actions of the cookbook. */

/** A request: with a body it is a POST of JSON, without one a GET. */
export interface HttpRequest {
  readonly url: string;
  readonly body?: object;
}

export function curlLine({ url, body }: HttpRequest): string {
  const post =
    body === undefined ? [] : ['-X', 'POST', '-H', 'content-type: application/json', '-d', JSON.stringify(body)];
  return shellLine(['curl', '-s', ...post, url]);
}

/** Quotes words for a POSIX shell. */
export function shellLine(words: readonly string[]): string {
  return words.map(quoted).join(' ');
}

function quoted(word: string): string {
  return /^[\w@%+=:,./{}-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
