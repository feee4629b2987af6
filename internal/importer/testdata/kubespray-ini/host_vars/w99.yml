ansible_user: gone
