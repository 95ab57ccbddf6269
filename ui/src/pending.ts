/** The names of the requests that have not ended. Browser tests act only while it is empty. */
const pending: string[] = [];
Object.assign(globalThis, { cvlabPending: pending });

/** Lists a request as pending until it has ended. Streams and long polls must not use it. */
export function track<T>(name: string, request: Promise<T>): Promise<T> {
  pending.push(name);
  return request.finally(() => pending.splice(pending.indexOf(name), 1));
}
