// Requests to the server.
import {kept} from './dom.js';

// logins counts logouts, so that an answer which arrives after one is not shown.
let logins = 0;

export function dropAnswers() {
  logins++;
}

// profile is the console.profile of the user whom this tab shows, with the token of the session.
export const profile = {};

// usableDatabase returns a database that was kept as text, if the user may use it, and otherwise the user's first.
export const usableDatabase = text => profile.databases.find(n => String(n) === text) ?? profile.databases[0];

const timeoutMillis = {upload: 120000, download: 120000, decode: 60000};

// The tabs share one cookie, so another tab can change whom a request would act for. A tab therefore sends the token with
// which it has got its profile, and the server refuses that token with any other session's cookie.
export async function post(action, request = {}, token = profile.token ?? '') {
  const login = logins;
  let response, answer;
  try {
    response = await fetch(`console/${action}`, {
      method: 'POST', body: JSON.stringify(request), signal: AbortSignal.timeout(timeoutMillis[action] ?? 30000),
      headers: {'Content-Type': 'application/json', 'X-Console-Token': token},
    });
    answer = await response.json();
  } catch {
    throw new Error('The server does not answer.');
  }
  if (login !== logins) throw new Error('The session has ended.');
  if (response.ok) return answer;
  const loggedOut = response.status === 401;
  if (loggedOut && token === profile.token) dispatchEvent(new Event('sessionended'));
  throw Object.assign(new Error(answer.error[0].toUpperCase() + answer.error.slice(1)), {answered: true, loggedOut, changed: answer.changed});
}

// postChange is post for a request that changes data, which the server may carry out although no answer arrives.
export function postChange(action, request) {
  return post(action, request).catch(error => {
    if (!error.answered) error.message += ' The change may have been made, or may still be made.';
    throw error;
  });
}

// logIn proves that the browser is on the server's machine, if it can. Without credentials it tries only a login that needs none.
export async function logIn(credentials) {
  const hello = await post('hello');
  if (!credentials && !hello.free) return false;
  let pass = '';
  if (hello.proofPort) {
    pass = await fetch(hello.proofPort, {method: 'POST', signal: AbortSignal.timeout(5000)}).then(r => r.text(), () => '');
  }
  const session = await post('login', {...credentials, pass});
  kept.set('token', session.token);
  return true;
}
