package v1alpha1

// Monitoring lets Prometheus read metrics that hosts otherwise serve on loopback alone.
type Monitoring struct {
	// Credentials that Prometheus shows (basic authentication, over plain HTTP) at port 10271 of each host. They give
	// access to metrics and nothing else. Without them, nothing listens there.
	Credentials Credentials `json:"credentials,omitempty"`
}

// MonitoringPort is where hosts serve metrics.
const MonitoringPort = 10271

// Wanted says whether they are to.
func (m Monitoring) Wanted() bool { return m.Credentials.Username != "" }

func (v *validation) checkMonitoring(c *Cluster) {
	const field = "monitoring.credentials"
	login := c.Monitoring.Credentials
	if login.Username+login.PasswordFile+login.PasswordEnv == "" && len(login.PasswordCommand) == 0 {
		return
	}
	v.checkCredentials(field, login)
	v.matches(field+".username", login.Username, userName, "a name such as prometheus")
	v.checkPortsFree(c, "monitoring", MonitoringPort)
	v.checkMonitored("controllerManager.extraArgs", c.ControllerManager.ExtraArgs)
	v.checkMonitored("scheduler.extraArgs", c.Scheduler.ExtraArgs)
}

// checkMonitored keeps a program on loopback, since it serves its metrics without a token there.
func (v *validation) checkMonitored(field string, args map[string]string) {
	const bind, paths = "bind-address", "authorization-always-allow-paths"
	if a, given := args[bind]; given && a != "127.0.0.1" {
		v.say(join(field, bind), "only one of this flag and monitoring",
			"monitoring serves its metrics without a token, which is safe at 127.0.0.1 alone")
	}
	if _, given := args[paths]; given {
		v.say(join(field, paths), "only one of this flag and monitoring", "monitoring sets it")
	}
}
