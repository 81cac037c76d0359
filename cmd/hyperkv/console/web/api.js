// Requests to the server.
import {kept} from './dom.js';

// logins counts logouts, so that an answer which arrives after one is not shown.
let logins = 0;

export function dropAnswers() {
  logins++;
}

export async function post(action, request = {}) {
  const login = logins;
  let response, answer;
  try {
    response = await fetch(`console/${action}`, {
      method: 'POST', body: JSON.stringify(request), signal: AbortSignal.timeout(30000),
      headers: {'Content-Type': 'application/json', 'X-Console-Token': kept.get('token')},
    });
    answer = await response.json();
  } catch {
    throw new Error('The server does not answer.');
  }
  if (login !== logins) throw new Error('The session has ended.');
  if (!response.ok) throw Object.assign(new Error(answer.error[0].toUpperCase() + answer.error.slice(1)), {loggedOut: response.status === 401});
  return answer;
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
  for (const name of ['token', 'user', 'databases']) kept.set(name, session[name]);
  return true;
}
