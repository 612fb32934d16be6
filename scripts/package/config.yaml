# Configuration of this node. Omitted keys have their defaults; /usr/share/doc/kontiki/examples/reference.yaml shows and explains every key.
# After a change: systemctl restart kontiki (containers keep running).

# Node name, a lower-case DNS name. Default: the hostname. It cannot change after the first start.
#nodeName: node-1

# IP address at which the other nodes reach this one. Default: its address towards --join, else that of the default route.
#nodeIp: 10.0.0.1

# Additional names (SANs) in the API server's certificate, besides the node's name and IP address.
#api:
#  extraNames: [kontiki.example.org]

# Labels of this Node, for nodeSelector and affinity.
#agent:
#  labels: {disk: ssd}
