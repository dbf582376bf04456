/** What both tiers of sockets.spec.ts use. */

interface Answer {
  status: number;
  headers: string;
  error: { code: string; message: string; hint: string; request_id: string } | undefined;
}

export function answerOf(text: string): Answer {
  const [head = '', body = ''] = text.split('\r\n\r\n', 2);
  const status = Number(/^HTTP\/1\.1 (\d{3}) /.exec(head)?.[1]);
  return {
    status,
    headers: head.toLowerCase(),
    error: body.startsWith('{') ? (JSON.parse(body) as { error: Answer['error'] & object }).error : undefined,
  };
}
