package console_test

import (
	"net"
	"net/http/httptest"
	"testing"

	"hyperkv/cmd/hyperkv/console"
)

// plainServer is a console.Server that is no Inspector.
type plainServer struct{ addr string }

func (s plainServer) Connect(console.Visitor) (net.Conn, error) { return net.Dial("tcp", s.addr) }
func (plainServer) Verify(_, password string) (bool, bool)      { return password == "secret", true }
func (plainServer) Access() console.Access                      { return console.Access{} }

func TestServerThatIsNoInspector(t *testing.T) {
	s := start(t, "--requirepass", "secret")
	s.admin(t)
	c := console.New(plainServer{s.Addr}, nil)
	defer c.Close()
	web := httptest.NewServer(c)
	defer web.Close()

	v := server{s.Server, web.URL}.visit(t)
	has(t, v.login("default", "secret"), "200 ")
	has(t, v.run("ECHO hello"), "hello")
	has(t, v.post("look", object{}, nil), "200 ")
	for _, action := range []string{"history", "cluster", "doctor", "scan"} {
		has(t, v.post(action, object{}, nil), "501 ", "only the overview and the command line")
	}
	has(t, v.post("page", object{"name": "settings"}, nil), "501 ")
}
